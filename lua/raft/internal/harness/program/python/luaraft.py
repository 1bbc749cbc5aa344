# SPDX-License-Identifier: MIT
"""Write a protocol in Python, and run it in luaraft's simulator.

    import luaraft

    node = luaraft.Node()
    node.on("ping", lambda message, sender: node.log("got a ping"))
    for peer in node.peers:
        node.send(peer, {"type": "ping"})
    node.run()

The file runs anew at each start of a member. Messages, stored values, results
and the state are JSON: a tuple arrives as a list, and the keys of a dict as
strings. Print to sys.stderr, since stdout carries the messages.
"""

from __future__ import annotations

import atexit
import copy
import json
import os
import random
import re
import sys
import time
from types import SimpleNamespace, TracebackType
from typing import Any, Callable, Dict, Sequence, Union

Message = Dict[str, Any]
Name = Union[str, int]

_UNITS = {"us": 1, "ms": 1000, "s": 10**6, "min": 60 * 10**6, "h": 3600 * 10**6,
          "d": 86400 * 10**6}
_SERVICES = ("lin-kv", "seq-kv", "lww-kv", "lin-tso")
_UNAVAILABLE = 11  # Maelstrom's code for a request that had no effect

_encode = json.JSONEncoder(separators=(",", ":"), allow_nan=False).encode


class Request:
    """A command or query of a client."""

    def __init__(self, sender: str, body: Message) -> None:
        self.command: Any = body.get("command")  # such as ["set", "x", 1]
        self.is_query: bool = body["is_query"]
        # For commands, if the scenario has exactly_once; else None.
        self.client: int | None = body.get("client")
        self.sequence: int | None = body.get("sequence")
        self._sender = sender
        self._number: int = body["msg_id"]
        self._is_open = True


class Node:
    """One member. Set handlers and timers, then call run()."""

    def __init__(self) -> None:
        line = "" if sys.stdin.isatty() else sys.stdin.readline()
        if not line:
            sys.exit("expected to be started by luaraft, for a scenario with"
                     f' program = {{ "python3", "{sys.argv[0]}" }}')
        init = json.loads(line)
        self._names: list[str] = init["body"]["node_ids"]
        count = len(self._names)
        self.id = self._names.index(init["body"]["node_id"]) + 1
        self.peers = [id for id in range(1, count + 1) if id != self.id]
        self.options: dict[str, Any] = init["options"]  # program_options
        self.stored: dict[Name, Any] = dict(init["stored"])  # at this start
        self.state = SimpleNamespace()  # what checks and reports see
        self._now: int = init["now"]
        self._handlers: dict[str, Callable[..., object]] = {}
        self._timers: dict[Name, Callable[[], object]] = {}
        # Two underscores, since a subclass may have calls of its own.
        self.__calls: dict[int, Callable[[Message], object]] = {}
        self.__last_call = 0
        self._shown: dict[str, Any] = {}  # the state as luaraft knows it
        self._lines: list[str] = []
        self._random = random.Random(init["seed"])
        random.seed(init["seed"] + 1)
        _forbid_clocks()
        sys.excepthook = _report
        atexit.register(_report_no_run)
        self._write("c0", {"type": "init_ok", "in_reply_to": 1, "turns": True,
                           "commands": True})

    def on(self, kind: str, handler: Callable[..., object]) -> None:
        """Calls handler(message, sender) for each message of that type, or
        handler(request) if kind is "request"."""
        _expect(isinstance(kind, str), "the type of a message", kind)
        _expect(callable(handler), "a function", handler)
        self._handlers[kind] = handler

    def send(self, to: int, message: Message) -> None:
        """Sends a copy of a message. It may be lost, late or duplicated."""
        _expect(isinstance(message, dict)
                and isinstance(message.get("type"), str)
                and message["type"] != "request",
                'a dict with a "type" other than "request"', message)
        self._write(self._name_of(to), message)

    def call(self, service: str, body: Message,
             handler: Callable[[Message], object]) -> None:
        """Sends a request to one of Maelstrom's services, and calls
        handler(answer) in a later turn."""
        _expect(service in _SERVICES, " or ".join(_SERVICES), service)
        _expect(isinstance(body, dict) and isinstance(body.get("type"), str),
                'a dict with a "type"', body)
        _expect(callable(handler), "a function", handler)
        self.__last_call += 1
        self.__calls[self.__last_call] = handler
        self._write(service, {**body, "msg_id": self.__last_call})

    def after(self, name: Name, delay: str | Sequence[str],
              handler: Callable[[], object]) -> None:
        """Calls handler() once, after "50ms" or a random time in
        ("150ms", "300ms"). It replaces the timer of that name."""
        _expect(callable(handler), "a function", handler)
        if isinstance(delay, (tuple, list)) and len(delay) == 2:
            least, most = _microseconds(delay[0]), _microseconds(delay[1])
            _expect(least <= most, "the shorter time first", delay)
            us = self._random.randint(least, most)
        else:
            us = _microseconds(delay)
        self._timers[_checked(name)] = handler
        self._write("sim", {"type": "timer", "name": name, "after": us})

    def cancel(self, name: Name) -> None:
        """Ends the timer of that name, if there is one."""
        self._timers.pop(_checked(name), None)
        self._write("sim", {"type": "timer", "name": name})

    def store(self, key: Name, value: Any) -> None:
        """Writes a copy of a value; None removes the key. It is durable after
        sync()."""
        self._write("sim", {"type": "store", "key": _checked(key),
                            "value": value})

    def sync(self) -> None:
        """Acts like a blocking fsync: later outputs, and all inputs, wait
        until the earlier writes are durable."""
        self._write("sim", {"type": "sync"})

    def reply(self, request: Request, result: Any = None) -> None:
        """Answers a client, in the turn of its request or in a later one."""
        self._answer(request, {"type": "request_ok", "value": result})

    def refuse(self, request: Request, leader: int | None = None) -> None:
        """Promises that a request had no effect and never will. The client
        tries the leader, or any other member."""
        self._answer(request, {
            "type": "error", "code": _UNAVAILABLE,
            "leader": None if leader is None else self._name_of(leader)})

    def fail(self, request: Request, code: int,
             text: str | None = None) -> None:
        """Answers a client with one of Maelstrom's errors. The code says
        whether the request may have had an effect."""
        _expect(type(code) is int, "an integer as the code", code)
        self._answer(request, {"type": "error", "code": code, "text": text,
                               "final": True})

    def now(self) -> int:
        """Returns the member's clock, which may drift, in microseconds."""
        return self._now

    def random(self, n: int) -> int:
        """Returns a number from 1 to n that depends on the seed."""
        return self._random.randint(1, n)

    def log(self, text: str) -> None:
        """Adds a record to the trace of the run."""
        _expect(isinstance(text, str), "a string", text)
        self._write("sim", {"type": "log", "text": text})

    def run(self) -> None:
        """Calls handlers and timers, one at a time, until the member ends."""
        atexit.unregister(_report_no_run)
        self._end_turn()
        for line in sys.stdin:
            message = json.loads(line)
            self._now = message["now"]
            self._take(message["src"], message["body"])
            self._end_turn()

    def _take(self, sender: str, body: Message) -> None:
        kind = body["type"]
        if sender == "sim":
            # In real time, a timer may fire while its cancellation travels.
            self._timers.pop(body["name"], lambda: None)()
        elif sender in _SERVICES:
            self.__calls.pop(body.pop("in_reply_to"))(body)
        elif kind not in self._handlers:
            raise LookupError(f'expected a handler node.on("{kind}", ...),'
                              " got none")
        elif kind == "request":
            self._handlers[kind](Request(sender, body))
        else:
            self._handlers[kind](body, self._names.index(sender) + 1)

    def _name_of(self, id: int) -> str:
        count = len(self.peers) + 1
        _expect(type(id) is int and 1 <= id <= count,
                f"a member, 1 to {count}", id)
        return self._names[id - 1]

    def _answer(self, request: Request, body: Message) -> None:
        _expect(isinstance(request, Request) and request._is_open,
                "a request that has no answer yet", request)
        request._is_open = False
        self._write(request._sender, {**body, "in_reply_to": request._number})

    def _write(self, to: str, body: Message) -> None:
        own = self._names[self.id - 1]
        self._lines.append(
            f'{{"src":"{own}","dest":"{to}","body":{_encode(body)}}}\n')

    def _show(self, name: str, value: Any) -> None:
        """Sends a field of the state; of a list, only the end that changed."""
        old = self._shown.get(name)
        body = {"type": "state", "name": name, "value": value}
        if isinstance(old, list) and isinstance(value, list):
            keep = min(len(old), len(value))
            if old[:keep] != value[:keep]:
                keep = next(i for i in range(keep) if old[i] != value[i])
            body.update(keep=keep, value=value[keep:])
            old[keep:] = copy.deepcopy(value[keep:])
        else:
            self._shown[name] = copy.deepcopy(value)
        try:
            self._write("sim", body)
        except (TypeError, ValueError) as error:
            raise TypeError(f"node.state.{name}: {error}") from None

    def _end_turn(self) -> None:
        state = vars(self.state)
        for name in {**self._shown, **state}:
            if state.get(name) != self._shown.get(name):
                self._show(name, state.get(name))
        self._write("sim", {"type": "done"})
        sys.stdout.write("".join(self._lines))
        sys.stdout.flush()
        self._lines.clear()


def _expect(is_right: bool, what: str, value: object) -> None:
    if not is_right:
        raise ValueError(f"expected {what}, got {value!r:.80}")


def _checked(name: Name) -> Name:
    _expect(type(name) in (str, int), "a string or an integer", name)
    return name


def _microseconds(text: object) -> int:
    match = re.fullmatch(r"(\d+\.?\d*) ?(us|ms|s|min|h|d)", str(text))
    if not match:
        raise ValueError('expected a time such as "50ms" or ("1s", "2s"),'
                         f" got {text!r:.80}")
    return round(float(match[1]) * _UNITS[match[2]])


def _is_users(path: str) -> bool:
    """Whether a source file is neither this one nor part of Python."""
    return path != __file__ and not path.startswith(
        (os.path.dirname(os.__file__), "<frozen"))


def _forbid_clocks() -> None:
    """Makes the functions of the module time fail in the user's code. Python's
    own modules, such as logging, may still call them."""
    def forbid(name: str, instead: str) -> None:
        real = getattr(time, name)

        def guard(*arguments: Any) -> Any:
            if _is_users(sys._getframe(1).f_code.co_filename):
                raise RuntimeError(f"time.{name}() uses the real clock, so no"
                                   f" run could be repeated: use {instead}")
            return real(*arguments)

        setattr(time, name, guard)

    forbid("sleep", "node.after()")
    for name in ("time", "monotonic", "perf_counter"):
        forbid(name, "node.now()")
        forbid(name + "_ns", "node.now()")


def _report_no_run() -> None:
    print("expected node.run() at the end of the file", file=sys.stderr)


def _report(kind: type[BaseException], error: BaseException,
            trace: TracebackType | None) -> None:
    """Prints the user's part of a traceback. luaraft quotes the last line, so
    that one names the place too."""
    import traceback  # only now, since each start of a member would pay for it

    atexit.unregister(_report_no_run)
    frames = [frame for frame in traceback.extract_tb(trace)
              if _is_users(frame.filename)]
    place = ""
    if frames:
        place = f"{os.path.basename(frames[-1].filename)}:{frames[-1].lineno}: "
    sys.stderr.write("".join(traceback.format_list(frames)))
    print(f"{place}{kind.__name__}: {error}", file=sys.stderr)
