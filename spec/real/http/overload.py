# SPDX-License-Identifier: MIT
"""overload.py STORY ADDRESS DIR - plays a story with callers that leave or do
not read, and prints what they saw. Uses TLS if DIR has a directory "tls"."""

import contextlib
import json
import os
import select
import socket
import ssl
import sys
import threading
import time
from collections.abc import Callable
from http.client import HTTPConnection, HTTPResponse, IncompleteRead
from typing import TextIO

story, address, directory = sys.argv[1:]
host, port = address.split(":")
context = None
if os.path.isdir(f"{directory}/tls"):
    context = ssl.create_default_context(cafile=f"{directory}/tls/ca.crt")
    context.load_cert_chain(f"{directory}/tls/client-spec.crt",
                            f"{directory}/tls/client-spec.key")


def send(target: str, body: object = None, key: str = "",
         mark: int = 0) -> socket.socket:
    """Its buffers are small, so that the kernel cannot hold a large answer."""
    stream = socket.socket()
    stream.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
    stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
    stream.settimeout(60)
    stream.connect((host, int(port)))
    if context:
        stream = context.wrap_socket(stream, server_hostname=host)
    text = json.dumps(body) if body else ""
    lines = [f"{'POST' if body else 'GET'} {target} HTTP/1.1", f"Host: {host}",
             "Content-Type: application/json", f"Content-Length: {len(text)}"]
    if key:
        lines.append(f"Idempotency-Key: {key}")
    if mark:
        lines.append(f"Luaraft-Sender: 0123456789abcdef.{mark}")
    stream.sendall("\r\n".join(lines + ["", text]).encode())
    return stream


def receive(stream: socket.socket) -> tuple[str, dict]:
    """Returns an outcome such as "504 timeout, overloaded", and the body."""
    with stream, HTTPResponse(stream) as response:
        try:
            response.begin()
            body = json.loads(response.read())
        except (ConnectionError, ssl.SSLError, IncompleteRead):
            return "closed", {}
        text = f"{response.status} {body.get('error', '')}".strip()
        if response.getheader("Luaraft-Overloaded") == "1":
            text += ", overloaded"
        return text, body


def outcome(stream: socket.socket) -> str:
    return receive(stream)[0]


def status() -> dict:
    return receive(send("/status?timeout=1min"))[1]


def until(condition: Callable[[], bool]) -> None:
    end = time.monotonic() + 30
    while not condition():
        assert time.monotonic() < end, "waited in vain"
        time.sleep(0.01)


def command(name: str, timeout: str = "1min", key: str = "") -> socket.socket:
    return send("/propose" + (timeout and f"?timeout={timeout}"), ["do", name],
                key)


def leave(name: str, count: int, timeout: str) -> None:
    streams = [command(name, timeout) for _ in range(count)]
    status()
    time.sleep(0.3)
    for stream in streams:
        stream.close()


def give_up(done: threading.Event) -> None:
    while not done.is_set():
        for stream in [command("impatient", "300ms") for _ in range(6)]:
            outcome(stream)


def callers_cancel() -> list[str]:
    """They keep their connections, so only /cancel shows that they are gone."""
    patient = [command("stop")]
    with open(f"{directory}/gate", "w"):
        patient += [command("patient") for _ in range(24)]
        keys = [f"key{n}" for n in range(20)]
        kept = [send("/propose?timeout=1min", ["do", "kept"], key, 1)
                for key in keys]
        status()
        time.sleep(0.3)
        outcome(send("/cancel", keys, mark=2))
        until(lambda: status()["overloaded"])
    return sorted({outcome(stream) for stream in kept})


def callers_leave() -> dict:
    """The machine stands still, and 24 commands fill its share of the log."""
    seen, done = {}, threading.Event()
    patient = [command("stop")]
    gate = open(f"{directory}/gate", "w")  # returns once the machine has it
    logged = command("logged", "3s", "first")
    status()
    patient += [command("patient") for _ in range(24)]
    seen["before"] = outcome(command("early", "100ms"))
    half = command("half")
    if not context:  # with TLS, an end of file closes the connection
        half.shutdown(socket.SHUT_WR)
    leave("left", 15, "1min")
    leave("left", 5, "")
    default_ends = time.monotonic() + 5
    until(lambda: "overloaded" in outcome(command("early", "50ms")))
    threading.Thread(target=give_up, args=(done,), daemon=True).start()
    seen["dropped"] = outcome(command("dropped", "100ms"))
    seen["retry"] = outcome(command("logged", "100ms", "first"))
    seen["health"] = outcome(send("/health"))
    seen["half-closed is open"] = not (
        not context and select.select([half], [], [], 0)[0])

    def has_made_room() -> bool:
        leave("expired", 10, "1s")
        return bool(context) or status()["connections_displaced"] > 0

    until(has_made_room)
    seen["logged"] = outcome(logged).split(",")[0]
    outcome(command("dropped", "1s"))  # now all of "expired" have timed out
    until(lambda: time.monotonic() > default_ends)
    done.set()
    gate.close()
    seen["patient"] = sorted({outcome(stream) for stream in patient})

    def is_drained() -> bool:
        seen["applied"] = receive(send("/query", ["applied"]))[1]["result"]
        return seen["applied"].get("left") == 20

    until(is_drained)
    outcome(command("last"))
    is_drained()
    seen["applied"].pop("impatient", None)
    return seen


def later_one_passes() -> dict:
    """Callers leave during an overload, and another command passes theirs."""
    patient = [command("stop")]
    with open(f"{directory}/gate", "w"):
        patient += [command("patient") for _ in range(24)]
        until(lambda: any(["overloaded" in outcome(stream) for stream in [
            command("impatient", "300ms") for _ in range(10)]]))
        open(f"{directory}/no_sweeps", "w").close()
        half, *left = [command("left") for _ in range(5)]
        status()
        half.shutdown(socket.SHUT_WR)
        for stream in left:
            stream.close()
        patient.append(command("later"))
        status()  # all of that has arrived now
    assert {outcome(stream) for stream in patient} == {"200"}
    if not context:  # with TLS, an end of file closes the connection
        assert outcome(half).startswith("503 overloaded")
    outcome(command("last"))
    return receive(send("/query", ["applied"]))[1]["result"]


def order_is_kept() -> list[str]:
    """Returns what is applied after a command of another size, which has room
    in the log while two earlier ones wait."""
    patient = [command("stop")]
    with open(f"{directory}/gate", "w"):
        patient += [command("patient") for _ in range(24)]
        with command("left"):
            assert outcome(command("timed out", "100ms")) == "504 timeout"
        patient.append(send("/propose?timeout=1min", ["do", "later", "x" * 99]))
        status()
    assert {outcome(stream) for stream in patient} == {"200"}
    outcome(command("last"))
    order = receive(send("/query", ["order"]))[1]["result"]
    return [name for name in order[order.index("later") + 1:]
            if name != "patient"]


def send_batch(link: HTTPConnection, commands: list[list[str]],
               timeout: str) -> None:
    link.request("POST", f"/propose?timeout={timeout}",
                 "\n".join(json.dumps({"command": one}) for one in commands),
                 {"Content-Type": "application/x-ndjson"})


def batch(commands: list[list[str]], timeout: str) -> list:
    """Returns the header Luaraft-Overloaded, and the status of each call."""
    link = HTTPConnection(address, timeout=60)
    send_batch(link, commands, timeout)
    try:
        response = link.getresponse()
    except ConnectionError:
        return ["closed"]
    return [response.getheader("Luaraft-Overloaded", "0"),
            *(one["status"] for one in json.load(response))]


def batch_times_out() -> dict:
    """Only batches tell the member of the overload."""
    patient = [command("stop")]
    with open(f"{directory}/gate", "w"):
        patient += [command("patient") for _ in range(24)]
        status()
        until(lambda: batch([["do", "impatient"]] * 10, "300ms")
              == ["1"] + [503] * 10)
    assert {outcome(stream) for stream in patient} == {"200"}
    outcome(command("last"))
    return receive(send("/query", ["applied"]))[1]["result"]


def late_answers() -> list:
    """The answers to a batch arrive while the next one waits."""
    link = HTTPConnection(address, timeout=60)
    with command("stop"), open(f"{directory}/gate", "w"):
        send_batch(link, [["do", "late"]] * 3, "50ms")
        link.getresponse().read()
        send_batch(link, [["runs"]] * 3, "1min")
        status()
    return [one["result"] for one in json.load(link.getresponse())]


def large(path: str = "/query") -> socket.socket:
    return send(path + "?timeout=1min", ["large"])


def begun(streams: list[socket.socket], wait: float) -> list[socket.socket]:
    """Over TLS, a session ticket is readable too, but is much smaller."""
    time.sleep(wait)
    return [stream for stream in streams
            if select.select([stream], [], [], 0)[0] and len(
                socket.socket.recv(stream, 8192, socket.MSG_PEEK)) == 8192]


def nobody_reads() -> dict:
    """The limit has room for two answers."""
    seen, sockets = {"readers": []}, status()["sockets"]
    slow, size = send("/query?timeout=1min", ["huge"]), 0
    stalled = large("/propose")
    until(lambda: len(begun([slow, stalled], 0.05)) == 2)
    while status()["sockets"] > sockets + 1 and (part := slow.recv(16384)):
        size += len(part)
        time.sleep(0.1)
    seen["command not read"] = outcome(stalled)
    while size < 5400000 and (part := slow.recv(65536)):
        size += len(part)
    seen["slow is complete"] = size >= 5400000
    slow.close()

    streams = [large("/propose") for _ in range(3)]
    until(lambda: len(begun(streams, 0.05)) == 3)
    time.sleep(4.5)  # no query waits for their memory
    seen["late readers"] = [outcome(stream) for stream in streams]

    streams = [large() for _ in range(8)]
    while streams:
        until(lambda: bool(begun(streams, 0.01)))
        for stream in begun(streams, 0):
            streams.remove(stream)
            seen["readers"].append(outcome(stream))

    streams = [large() for _ in range(6)]
    until(lambda: len(begun(streams, 0.05)) >= 2)
    first = begun(streams, 0.1)
    seen["held"] = len(first)
    newest = large()
    seen["small"] = outcome(send("/query", ["applied"]))
    seen["newest"] = outcome(newest)
    seen["passed over"] = len(begun(streams, 0)) < len(streams)
    seen["not read"] = "closed" in [outcome(stream) for stream in first]
    for stream in streams:
        stream.close()
    return seen


def read_in_reverse() -> list[str]:
    """The answers exceed http_bytes together."""
    streams = [large() for _ in range(6)]
    return sorted({outcome(stream) for stream in reversed(streams)})


def hold(path: str, count: int) -> list[socket.socket]:
    """Each answer begins before the next request."""
    streams = []
    for _ in range(count):
        streams.append(large(path))
        until(lambda: bool(begun(streams[-1:], 0.002)))
    return streams


def hold_commands() -> list[str]:
    streams = hold("/propose", 80)
    return [outcome(streams[0]), outcome(streams[-1])]


def hold_queries() -> dict:
    """38 answers take the 32 MiB that are always granted."""
    streams = hold("/query", 38)
    return {"next": outcome(large()),
            "has closed": "closed" in map(outcome, streams)}


def commit(bodies: list[list[str]]) -> list[socket.socket]:
    streams = []
    for body in bodies:
        before = status()["commit"]
        streams.append(send("/propose?timeout=1min", body))
        until(lambda: status()["commit"] > before)
    return streams


def run_without_http() -> TextIO:
    """Pauses the HTTP thread while the machine runs from one "stop" to the
    next. Returns the gate of the second one."""
    os.mkfifo(f"{directory}/pause")
    with open(f"{directory}/pause", "w"):
        os.remove(f"{directory}/pause")
        with open(f"{directory}/gate", "w"):
            os.remove(f"{directory}/gate")
            os.mkfifo(f"{directory}/gate")
        return open(f"{directory}/gate", "w")


def flood() -> bool:
    """Clients come and go while the HTTP thread stands still. Returns whether
    a quarter of the member's 128 descriptors is free then."""
    status()
    os.mkfifo(f"{directory}/pause")
    first = send("/health")
    with first, open(f"{directory}/pause", "w"):
        os.remove(f"{directory}/pause")
        for _ in range(150):
            with contextlib.suppress(OSError):
                send("/health").close()
        with open(f"{directory}/pid") as pid:
            used = len(os.listdir(f"/proc/{pid.read()}/fd"))

    def is_served() -> bool:
        with contextlib.suppress(OSError):
            return outcome(send("/health")) == "200"
        return False

    until(is_served)
    return used <= 96


def query_burst() -> dict:
    streams = commit([["do", "stop"]])
    for body in [["large"]] * 120 + [["stop"]]:
        streams.append(send("/query?timeout=1min", body))
        status()
    run_without_http().close()
    return {"outcomes": sorted(set(map(outcome, streams))),
            "repeats": receive(send("/query", ["runs"]))[1]["result"] > 120}


def burst() -> list[str]:
    """The second "stop" holds back its whole batch, so that must be short."""
    outcome(large("/propose"))
    stop = ["do", "stop"]
    streams = commit([stop] + [["large"]] * 70 + [stop])
    with run_without_http():
        until(lambda: bool(begun(streams[1:2], 0)))
        return [outcome(streams[1]), outcome(streams[45])]


def repeat_in_crowd() -> list[str]:
    """The second query is repeated while no more connections can be polled."""
    streams = hold("/query", 1)
    for _ in range(260):
        streams.append(large())
        status()
    return [outcome(stream) for stream in streams[:2]]


print(json.dumps({"commands": hold_commands, "queries": hold_queries,
                  "crowd": repeat_in_crowd, "passed": later_one_passes,
                  "leave": callers_leave, "unread": nobody_reads,
                  "burst": burst, "query_burst": query_burst, "flood": flood,
                  "batch": batch_times_out, "late": late_answers,
                  "cancel": callers_cancel, "orderly": order_is_kept,
                  "huge_batch": lambda: batch([["huge"]] * 16, "1min"),
                  "reverse": read_in_reverse}[story]()))
