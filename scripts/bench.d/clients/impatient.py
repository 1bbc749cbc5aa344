# SPDX-License-Identifier: MIT
"""impatient.py - a load generator of lib/impatient.lua, for asyncio."""

import asyncio
import os
import sys
from time import monotonic as now

from luaraft_client import AsyncClient, Error

PATIENCE, SETTLING = 0.3, 2.0  # seconds
address, tls, seconds, sends, count, ends, factor = sys.argv[1:]


async def measure_capacity():
    """Returns the calls per second of callers that wait for each answer."""
    async def repeat():
        calls = 0
        while now() < began + 1.5:
            await client.propose(["write"])
            calls += 1
        return calls

    async with AsyncClient([address], tls=tls, batch=False) as client:
        await client.propose(["write"])
        began = now()
        calls = await asyncio.gather(*(repeat() for _ in range(4)))
        return sum(calls) / (now() - began)


async def is_answered(client, sent, counted):
    try:
        await asyncio.wait_for(client.propose(["write"]),
                               PATIENCE if ends == "cancel" else None)
    except (asyncio.TimeoutError, Error):
        return False
    return counted < now() <= sent + PATIENCE


async def main():
    capacity = await measure_capacity()
    options = {"timeout": PATIENCE} if ends == "timeout" else {}
    clients = [AsyncClient([address], tls=tls, batch=sends == "batch",
                           **options) for _ in range(int(count))]
    began, tasks = now(), []
    while now() < began + SETTLING + int(seconds):
        due = (now() - began) * capacity * float(factor)
        while len(tasks) < due:
            client = clients[len(tasks) % len(clients)]
            tasks.append(asyncio.ensure_future(
                is_answered(client, now(), began + SETTLING)))
        await asyncio.sleep(0.002)
    answered = sum(task.result() for task in tasks if task.done())
    print(capacity, answered / int(seconds), flush=True)
    os._exit(0)  # closing would wait for the calls in flight


asyncio.run(main())
