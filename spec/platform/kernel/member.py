# SPDX-License-Identifier: MIT
"""A cluster of one, so that no peer can repair a loss, and its clients.

Each client changes its own key by compare-and-set. So the key has the latest
value only if none of the earlier writes is missing.
"""

import http.client
import json
import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from typing import Any, Callable

from guest import PATIENCE, Guest

KEYS = range(4)


def wait(subject: str, condition: Callable[[], Any]) -> Any:
    deadline = time.monotonic() + PATIENCE
    while not (result := condition()):
        assert time.monotonic() < deadline, f"timed out waiting for {subject}"
        time.sleep(0.2)
    return result


def call(path: str, *body: object) -> Any:
    """Returns the member's answer, or an empty dict if the call failed."""
    try:
        with closing(http.client.HTTPConnection("127.0.0.1", 7101, 10)) as link:
            link.request("POST" if body else "GET", path,
                         json.dumps(body) if body else None,
                         {"Content-Type": "application/json"})
            response = link.getresponse()
            return json.load(response) if response.status == 200 else {}
    except (OSError, http.client.HTTPException):
        return {}


def value(key: int, number: int) -> str | None:
    if number == 0:
        return None
    source = random.Random(f"{key} {number}")
    size = source.choice([10, 300, 2000, 8000])
    return f"{number} {source.randbytes(size).hex()}"


class Member:
    def __init__(self, guest: Guest) -> None:
        self.guest = guest
        self.acknowledged = [0 for _ in KEYS]

    def init(self, segment_bytes: str = "16MiB", **limits: object) -> None:
        self.limits = dict(limits, segment_bytes=segment_bytes)
        self.guest.run(
            'lua5.4 -l raft -e "assert(raft.init { id = 1,'
            " dir = '/mnt/data', members = '1=10.0.2.15:7101',"
            f" limits = {{ segment_bytes = '{segment_bytes}' }} }})\"")

    def start(self, environment: str = "") -> None:
        self.guest.run(
            f"{environment} setsid lua5.4 /luaraft serve raft.kv --insecure"
            f" --dir /mnt/data --limits '{json.dumps(self.limits)}'"
            " >> /log 2>&1 &")
        wait("an election", lambda: self.status().get("role") == "leader")

    def kill(self) -> None:
        self.guest.attempt("kill -9 -$!; wait")
        wait("the member's end", lambda: not self.is_running())

    def is_running(self) -> bool:
        return self.guest.attempt("jobs; kill -0 $! || kill -0 -$!")[0]

    def status(self) -> Any:
        assert self.is_running(), self.guest.run("tail -n 1 /log")
        return call("/status")

    def write_until(self, subject: str, condition: Callable[[], Any]) -> None:
        done = threading.Event()

        def client(key: int) -> None:
            while not done.is_set():
                number = self.acknowledged[key]
                answer = call("/propose?timeout=2s", "cas", key,
                              value(key, number), value(key, number + 1))
                if not answer:
                    done.wait(0.2)
                elif answer["result"]:
                    self.acknowledged[key] += 1
                elif stored := call("/query", "get", key):
                    # An earlier attempt must have been applied.
                    assert self.compare(key, stored) == 0, "lost writes"

        with ThreadPoolExecutor(len(KEYS)) as pool:
            clients = [pool.submit(client, key) for key in KEYS]
            try:
                wait(subject, condition)
            finally:
                done.set()
                for future in clients:
                    future.result()

    def write(self, count: int) -> None:
        goal = sum(self.acknowledged) + count
        self.write_until("writes", lambda: sum(self.acknowledged) >= goal)

    def compare(self, key: int, answer: Any) -> int:
        """Returns how many acknowledged writes of the key an answer lacks."""
        stored, expected = answer["result"], self.acknowledged[key]
        number = int(stored.split()[0]) if stored else 0
        assert stored == value(key, number), f"key {key} is corrupt"
        assert number <= expected + 1, f"key {key} has a value that nobody sent"
        # A write that a client has read must last, too.
        self.acknowledged[key] = max(number, expected)
        return self.acknowledged[key] - number

    def count_lost(self) -> int:
        lost = 0
        for key in KEYS:
            answer = wait("a query", lambda: call("/query", "get", key))
            lost += self.compare(key, answer)
        return lost

    def verify(self) -> None:
        lost = self.count_lost()
        assert lost == 0, f"lost {lost} acknowledged writes"

    def restart(self) -> None:
        self.kill()
        self.guest.remount()
        self.start()
