# SPDX-License-Identifier: MIT
"""The queue, the lock and the ledger in the service shop.lua."""

import os
from typing import Any, Optional

import luaraft_client

Error = luaraft_client.Error
client = luaraft_client.Client(timeout=3)  # reads LUARAFT_TO
impatient = luaraft_client.Client(timeout=1)  # while a customer waits


def put(order: int, key: Optional[str]) -> None:
    impatient.propose(["put", "orders", order], key=key)


def take() -> Any:
    job = client.propose(["take", "orders", "3s"], wait=5)
    return job["id"], job["value"]


def done(job: int) -> None:
    client.propose(["done", job])


def pending() -> Any:
    counts = client.query(["counts", "orders"])
    return counts["free"] + counts["taken"]


def lock() -> Any:
    owner = os.environ["APP_NAME"]
    return client.propose(["acquire", "ledger", owner, "2s"], wait=5)


def unlock(token: int) -> None:
    client.propose(["release", "ledger", token])


def load(token: int) -> Any:
    return list(client.propose(["load", token]))


def save(token: int, rows: Any) -> None:
    client.propose(["save", token, rows])
