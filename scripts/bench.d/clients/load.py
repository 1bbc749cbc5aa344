# SPDX-License-Identifier: MIT
"""load.py KIND LEADER COUNT AT_ONCE - prints the seconds that the calls of
clients.lua take. load.mjs is the same in JavaScript."""

import http.client
import json
import sys
import time
import uuid
from concurrent.futures import ThreadPoolExecutor

from luaraft_client import Client

JOB = "x" * 100_000

kind, leader = sys.argv[1:3]
count, at_once = map(int, sys.argv[3:5])
client = Client(leader)


def command(number: int) -> list[object]:
    return ["set", f"key-{number % 1000}", number]


def send_bare(numbers: range) -> None:
    connection = http.client.HTTPConnection(leader)
    for number in numbers:
        headers = {"Content-Type": "application/json"}
        if kind == "short":
            headers["Idempotency-Key"] = f"luaraft-series-{uuid.uuid4().hex}.1"
        connection.request("POST", "/propose",
                           json.dumps(command(number)).encode(), headers)
        answer = json.load(connection.getresponse())
        assert "result" in answer, answer


def send_commands(numbers: range) -> None:
    for number in numbers:
        client.propose(command(number))


def pass_jobs(numbers: range) -> None:
    for _ in numbers:
        client.propose(["put", "large", JOB])
        with client.take("large") as job:
            assert job.value == JOB


work = {"bare": send_bare, "short": send_bare, "client": send_commands,
        "jobs": pass_jobs}[kind]
began = time.monotonic()
with ThreadPoolExecutor(at_once) as pool:
    list(pool.map(work, [range(i, count, at_once) for i in range(at_once)]))
print(time.monotonic() - began)
