# SPDX-License-Identifier: MIT
"""registers.py FLAW ID START HOST PORT DIR PEER...: quorum registers (ABD).

With "none" or "maps" the service is correct. Each other flaw breaks it in one
way, which does no harm while nothing fails; look for its name below.
"""
import asyncio
import json
import mmap
import os
import random
import socket
import sys
import time

flaw, me, start, host, port, folder = sys.argv[1:7]
peers = [peer.split(":") for peer in sys.argv[7:]]
is_last = int(me) == len(peers)
# How many seconds a member waits for a quorum.
PATIENCE = 0.3 if flaw == "answers_alone" else 8

if start == "wiped" and flaw == "founds_anew":
    peers, me = [(host, port)], "1"
elif start != "first" and flaw == "hangs":
    listener = socket.create_server((host, int(port)))
    time.sleep(1000)
elif start == "wiped":
    sys.exit("this member has forgotten what it has acknowledged")

data = {}
path = folder + ("-elsewhere" if flaw == "writes_elsewhere" else "/log")
log = os.open(path, os.O_RDWR | os.O_APPEND | os.O_CREAT, 0o644)
whole = open(path).read().rpartition("\n")[0]
if whole and flaw != "forgets":
    for key, stamp, value in map(json.loads, whole.split("\n")):
        data[key] = stamp, value
if os.path.getsize(path) > len(whole) + bool(whole):  # a torn last record
    os.ftruncate(log, len(whole) + bool(whole))
os.fsync(log)
os.fsync(os.open(folder, os.O_RDONLY))


def append_by_mapping(line):
    os.write(log, line[:1])  # an empty file cannot be mapped
    with mmap.mmap(log, 0) as memory:
        memory.resize(len(memory) + len(line) - 1)
        memory[-len(line):] = line


def store(record):
    line = (json.dumps(record) + "\n").encode()
    try:
        if flaw in ("maps", "maps_unsynced"):
            append_by_mapping(line)
            line = b""
        while line:
            line = line[os.write(log, line):]
        if flaw not in ("never_syncs", "syncs_late", "writes_elsewhere",
                        "maps_unsynced"):
            os.fdatasync(log)
        data[record[0]] = record[1], record[2]
    except OSError:
        if flaw != "ignores_errors":
            os._exit(1)


def local(message):
    old = data.get(message[1], ([0, 0], None))
    if message[0] == "put" and message[2] > old[0]:
        store(message[1:])
    return old


async def ask(index, message):
    if index + 1 == int(me):
        return local(message)
    reader, writer = await asyncio.open_connection(*peers[index])
    try:
        writer.write(b"peer " + json.dumps(message).encode() + b"\n")
        return json.loads(await reader.readline())
    finally:
        writer.close()


async def quorum(message):
    answers = []
    tasks = [asyncio.ensure_future(asyncio.wait_for(ask(i, message), PATIENCE))
             for i in range(len(peers))]
    for task in tasks:
        task.add_done_callback(lambda done: done.exception())
    for task in asyncio.as_completed(tasks):
        try:
            answers.append(await task)
        except (OSError, ValueError, asyncio.TimeoutError):
            continue
        if len(answers) > len(peers) // 2:
            return answers
    if flaw == "answers_alone":
        return answers
    raise OSError("no quorum")


async def answer(verb, rest):
    if verb == "peer":
        return json.dumps(local(json.loads(rest)))
    if verb == "ready":
        return "yes"
    if is_last and flaw in ("refuses", "errs"):
        return "refused" if flaw == "refuses" else "error not the leader"
    key, *value = rest.split()
    if verb == "cas" and flaw == "lacks_cas":
        return "error unknown command"
    if verb == "cas":  # atomic only with one member and one client
        if await answer("get", key) != value[0]:
            return "false"
        await answer("set", f"{key} {value[1]}")
        return "true"
    if verb == "set" and start != "first" and flaw == "stays_locked":
        return "error locked"
    stamp, old = max(await quorum(["get", key]), key=lambda one: one[0])
    if verb == "set":
        number = time.time_ns() if flaw == "trusts_clock" else stamp[0] + 1
        await quorum(["put", key, [number, random.getrandbits(50)], value[0]])
        return "ok"
    await quorum(["put", key, stamp, old])
    if is_last and start != "first" and flaw == "lies":
        return "-1"
    return old or "nil"


async def serve(reader, writer):
    while line := await reader.readline():
        try:
            text = await answer(*line.decode().strip().split(" ", 1))
        except OSError as error:
            text = f"error {error}"
        writer.write(text.encode() + b"\n")


async def sync_when_member_1_dies():
    while True:
        try:
            reader, _writer = await asyncio.open_connection(*peers[0])
        except OSError:
            await asyncio.sleep(0.02)
            continue
        try:
            await reader.read()
        except OSError:
            pass
        os.fsync(log)


async def main():
    async with await asyncio.start_server(serve, host, port) as server:
        if flaw == "syncs_late":
            await sync_when_member_1_dies()
        await server.serve_forever()


asyncio.run(main())
