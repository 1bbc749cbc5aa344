# SPDX-License-Identifier: MIT
"""tasks.py - makes concurrent calls until the key "stop" is set."""

import asyncio

from luaraft_client import AsyncClient, Failed

client = AsyncClient(timeout=60)
VALUES = [b"\xff\n", 2**62, "é\n", "x" * 3000, {"a": [1.5]}]


async def work(name, value):
    key = f'"é\\ {name}'
    first = await client.propose(["put", name, 0], key=key)
    try:
        await client.propose(["put", name, 1], key=key)
        raise AssertionError("a key has served two commands")
    except Failed as error:
        assert error.code == "conflict"
    await client.propose(["set", name, value])
    assert (await client.query(["get", name]))["value"] == value
    count = 1
    while "value" not in await client.query(["get", "stop"]):
        await client.propose(["put", name, count])
        count += 1
        assert (await client.query(["counts", name]))["free"] == count
    return name, key, first


async def main():
    for name, key, first in await asyncio.gather(*(
            work(f"q{i}", VALUES[i % 5]) for i in range(80))):
        assert await client.propose(["put", name, 0], key=key) == first


asyncio.run(main())
