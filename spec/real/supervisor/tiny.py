# SPDX-License-Identifier: MIT
"""tiny.py ID HOST PORT DIR fsync|nofsync PEER...: quorum registers (ABD).

With "nofsync" the service acknowledges writes that it has not synced.
"""
import asyncio
import itertools
import json
import os
import sys

me, host, port, folder, mode = int(sys.argv[1]), *sys.argv[2:6]
peers = [peer.split(":") for peer in sys.argv[6:]]
path, data, count = folder + "/log", {}, itertools.count()
if os.path.exists(path):
    for line in open(path):
        key, stamp, value = json.loads(line)
        data[key] = stamp, value
log = os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o644)
os.fsync(log)
os.fsync(os.open(folder, os.O_RDONLY))


def local(message):
    old = data.get(message[1], ([0, 0, 0], None))
    if message[0] == "put" and message[2] > old[0]:
        os.write(log, (json.dumps(message[1:]) + "\n").encode())
        if mode == "fsync":
            os.fdatasync(log)
        data[message[1]] = message[2], message[3]
    return old


async def ask(index, message):
    if index + 1 == me:
        return local(message)
    reader, writer = await asyncio.open_connection(*peers[index])
    try:
        writer.write(b"peer " + json.dumps(message).encode() + b"\n")
        return json.loads(await reader.readline())
    finally:
        writer.close()


async def quorum(message):
    answers = []
    tasks = [asyncio.ensure_future(ask(i, message)) for i in range(len(peers))]
    for task in tasks:
        task.add_done_callback(lambda done: done.exception())
    for task in asyncio.as_completed(tasks):
        try:
            answers.append(await task)
        except (OSError, ValueError):
            continue
        if len(answers) > len(peers) // 2:
            return answers
    raise OSError("no quorum")


async def answer(verb, rest):
    if verb == "peer":
        return json.dumps(local(json.loads(rest)))
    key, *value = rest.split()
    stamp, old = max(await quorum(["get", key]), key=lambda one: one[0])
    if verb == "set":
        await quorum(["put", key, [stamp[0] + 1, me, next(count)], value[0]])
        return "ok"
    await quorum(["put", key, stamp, old])
    return old or "nil"


async def serve(reader, writer):
    while line := await reader.readline():
        try:
            text = await answer(*line.decode().strip().split(" ", 1))
        except OSError as error:
            text = f"error {error}"
        writer.write(text.encode() + b"\n")


async def main():
    async with await asyncio.start_server(serve, host, port) as server:
        await server.serve_forever()


asyncio.run(main())
