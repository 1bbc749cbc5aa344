# SPDX-License-Identifier: MIT
"""caller.py PLAN: calls a cluster from Python. See ../clients.lua."""

import asyncio
import functools
import itertools
import json
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from luaraft_client import AsyncClient, Client, Error, OutcomeUnknown

plan = json.loads(sys.argv[1])
name, threads = plan["name"], ThreadPoolExecutor(200)


def say(*words):
    os.write(1, (" ".join(map(str, (time.time(), *words))) + "\n").encode())


def ask(method, *arguments, **options):
    """A blocking client gets a thread for each call."""
    run = functools.partial(method, *arguments, **options)
    if plan["host"] == "asyncio":
        return run()
    return asyncio.get_running_loop().run_in_executor(threads, run)


async def call(client, kind, number):
    say("begin", kind, number)
    try:
        if kind == "write":
            result = await ask(client.propose, ["put", name, number])
        else:
            result = (await ask(client.query, ["counts", name]))["free"]
        say("ok", kind, number, result)
    except Error as error:
        say("unknown" if isinstance(error, OutcomeUnknown) else "failed",
            kind, number, error.code, repr(str(error)))


async def main():
    make = AsyncClient if plan["host"] == "asyncio" else Client
    client = make(plan["to"], tls=plan.get("tls"), **plan.get("options", {}))
    lock = await ask(client.lock, name, ttl=plan["ttl"])
    await asyncio.gather(*[
        ask(client.query, ["holder", name, lock.token], wait=plan["pause"])
        for _ in range(plan["burst"])], return_exceptions=True)
    tasks = []
    joins = plan["overlaps"] and plan.get("options", {}).get("batch")
    for number in itertools.count(1):
        say("lock", lock.token, lock.left)
        for kind in "write", "read":
            tasks.append(asyncio.create_task(call(client, kind, number)))
            if not plan["overlaps"]:
                await tasks.pop()
        if not joins or number % 3 == 0:
            await asyncio.sleep(plan["pause"])


asyncio.run(main())
