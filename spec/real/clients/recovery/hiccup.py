# SPDX-License-Identifier: MIT
"""hiccup.py SEED ADDRESS PID INTERPRETER DRIVER [ARGUMENT] - calls an idle
member through a slow tunnel, and pauses the member once. It prints nothing if
the client then answers a long run of calls within their deadlines.

The drivers are those of ../scripted/cases.py, or plain.lua.
"""

import asyncio
import contextlib
import itertools
import json
import os
import random
import signal
import sys
import types

seed, address, pid, *command = sys.argv[1:]
RECOVERY = 20  # seconds, which leaves room for a busy host
has_threads = not command[1].endswith(".lua")
chance = random.Random(int(seed))
plan = types.SimpleNamespace(
    round_trip=chance.choice([0.05, 0.1, 0.2, 0.5]),
    jitter=chance.choice([0, 0.5, 1]),  # in round trips
    slack=chance.uniform(1.4, 1.9),  # a deadline, in the slowest round trips
    pause=chance.uniform(0.6, 1.6),
    hasty=chance.choice([0, 0.3]),  # the share of calls that must be too late
    method=chance.choice(["propose", "query"]),
    rate=chance.choice([0, 30, 50]) * has_threads)  # 0: one after the other
slowest = plan.round_trip * (1 + plan.jitter)
# An AsyncClient runs 32 calls at once, so more would be late without a hiccup.
plan.rate = min(plan.rate, int(30 / slowest))
deadline = slowest * plan.slack + 0.03
needed = max(6, plan.rate)


async def pump(reader, writer, jitter):
    loop, due = asyncio.get_running_loop(), 0
    with contextlib.suppress(OSError):
        while data := await reader.read(65536):
            delay = plan.round_trip * (0.5 + random.random() * jitter)
            due = max(due + 1e-6, loop.time() + delay)
            loop.call_at(due, writer.write, data)
    loop.call_at(max(due + 1e-6, loop.time()), writer.close)


async def tunnel(reader, writer):
    far = await asyncio.open_connection(*address.rsplit(":", 1))
    await asyncio.gather(pump(reader, far[1], 0),
                         pump(far[0], writer, plan.jitter))


class Caller:
    def __init__(self, driver):
        self.driver, self.numbers = driver, itertools.count()
        self.answers, self.streak = {}, 0

    def order(self, order):
        self.driver.stdin.write(json.dumps([order]).encode() + b"\n")

    async def listen(self):
        async for line in self.driver.stdout:
            if answer := self.answers.get(line.decode().strip()):
                answer.set()

    async def call(self, patience):
        """The machine answers with the name of the call."""
        number = next(self.numbers)
        answer = self.answers[f"call {number}"] = asyncio.Event()
        self.order([plan.method, [["echo", f"call {number}"]],
                    {} if has_threads else {"timeout": f"{patience:.3f}s"}])
        with contextlib.suppress(asyncio.TimeoutError):
            await asyncio.wait_for(answer.wait(), patience)
        if not answer.is_set():
            self.order(number)
        if patience == deadline:
            self.streak = self.streak + 1 if answer.is_set() else 0

    async def keep_calling(self):
        calls = []
        while True:
            is_hasty = chance.random() < plan.hasty
            calls.append(asyncio.create_task(
                self.call(plan.round_trip / 2 if is_hasty else deadline)))
            await (asyncio.sleep(1 / plan.rate) if plan.rate else calls[-1])

    async def recover(self):
        self.streak = 0
        while self.streak < needed:
            await asyncio.sleep(0.01)


async def main():
    asyncio.get_running_loop().set_exception_handler(lambda *_: None)
    server = await asyncio.start_server(tunnel, "127.0.0.1", 0)
    driver = await asyncio.create_subprocess_exec(
        *command[:2], "127.0.0.1:%d" % server.sockets[0].getsockname()[1], "10",
        *command[2:], stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE)
    caller = Caller(driver)
    tasks = [asyncio.create_task(caller.listen())]
    await caller.call(RECOVERY)
    tasks.append(asyncio.create_task(caller.keep_calling()))
    await asyncio.sleep(deadline)
    os.kill(int(pid), signal.SIGSTOP)
    await asyncio.sleep(plan.pause + deadline)
    os.kill(int(pid), signal.SIGCONT)
    try:
        await asyncio.wait_for(caller.recover(), RECOVERY)
    except asyncio.TimeoutError:
        print(f"no {needed} answers in a row with {plan}", flush=True)
    driver.kill()
    os._exit(0)


asyncio.run(main())
