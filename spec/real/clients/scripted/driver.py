# SPDX-License-Identifier: MIT
"""driver.py ADDRESS TIMEOUT [asyncio|batch] - runs the orders of cases.py."""

import asyncio
import json
import os
import sys
from concurrent.futures import ThreadPoolExecutor

from luaraft_client import AsyncClient, Cancel, Client, Error

address, timeout, is_async = sys.argv[1], float(sys.argv[2]), sys.argv[3:]
given = {"batch": False} if "asyncio" in sys.argv else {}
client = (AsyncClient if is_async else Client)(address, timeout=timeout,
                                               **given)


async def run(method, arguments, options, cancel):
    call, outcome = getattr(client, method), "ok"
    try:
        if is_async:
            result = await call(*arguments, **options)
        else:
            if arguments:
                options["cancel"] = cancel
            result = await asyncio.to_thread(call, *arguments, **options)
        if isinstance(result, str):
            outcome = result
    except Error as error:
        outcome = error.code
        if "SPEC_CLASSES" in os.environ:
            outcome = f"{type(error).__name__} {outcome}"
        if "SPEC_MESSAGES" in os.environ:
            outcome = f"{type(error).__name__} {error}"
    except asyncio.CancelledError:
        outcome = "cancelled"
    print(outcome, flush=True)


async def main():
    started = []
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(400))
    while line := await asyncio.to_thread(sys.stdin.readline):
        for order in json.loads(line):
            if isinstance(order, int) and is_async:
                started[order][0].cancel()
            elif isinstance(order, int):
                started[order][1].set()
            elif order != "cancel":
                cancel = Cancel()
                task = asyncio.create_task(run(*order, cancel))
                started.append((task, cancel))
            elif is_async:
                started[-1][0].cancel()
                await started[-1][0]
            else:
                started[-1][1].set()


asyncio.run(main())
