# SPDX-License-Identifier: MIT
"""Runs the orders of drivers.lua with the client for Python."""

import json
import sys

from luaraft_client import Client, Error

client = followed = None


def run(order):
    global client, followed
    if "follow" in order:
        followed = client.follow(order["follow"])
        order["follow"].clear()  # the client must have a copy
    if "follow" in order or "next" in order:
        answer = next(followed)
        return "nothing" if answer is None else answer
    if "propose" in order:
        return client.propose(order["propose"], key=order.get("key"))
    if "query" in order:
        return client.query(order["query"], read=order.get("read", "linear"))
    if client:
        client.close()
    try:
        client = Client(order["to"], tls=order.get("tls"),
                        timeout=order["timeout"])
    except (OSError, ValueError) as error:
        raise Error("denied", str(error)) from None
    return True


for line in sys.stdin:
    try:
        outcome = [run(json.loads(line))]
    except Error as error:
        outcome = [error.code, error.message]
    print(json.dumps(outcome), flush=True)
