# SPDX-License-Identifier: MIT
"""calls.py KIND ADDRESS TLS - a load generator for ../clients.lua."""

import asyncio
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import etcd3
import luaraft_client

kind, address, tls = sys.argv[1:]
client: Any
if kind == "etcd":
    client = etcd3.client(*address.split(":"), ca_cert=f"{tls}/ca.crt",
                          cert_cert=f"{tls}/client-app.crt",
                          cert_key=f"{tls}/client-app.key")
elif kind == "threads":
    client = luaraft_client.Client(address, tls=tls)
else:
    client = luaraft_client.AsyncClient(address, tls=tls, batch=kind == "batch")


def call(name: str, seat: str) -> Any:
    if kind == "etcd":
        return client.get(seat) if name == "owner" else client.put(seat, seat)
    send = client.query if name == "owner" else client.propose
    return send([name, seat, seat] if name == "book" else [name, seat])


def run_thread(seat: str) -> int:
    count = 0
    while time.monotonic() < ends:
        count += len([call(name, seat) for name in names])
    return count


async def run_task(seat: str) -> int:
    count = 0
    while time.monotonic() < ends:
        count += len([await call(name, seat) for name in names])
    return count


loop, pool = asyncio.new_event_loop(), ThreadPoolExecutor(64)
for line in sys.stdin:
    callers, seconds, *names = line.split()
    seats = [f"A{number}" for number in range(int(callers))]
    began = time.monotonic()
    ends: float = began + float(seconds)
    if kind in ("etcd", "threads"):
        total = sum(pool.map(run_thread, seats))
    else:
        tasks = [loop.create_task(run_task(seat)) for seat in seats]
        total = sum(loop.run_until_complete(asyncio.gather(*tasks)))
    print(total / (time.monotonic() - began), flush=True)
