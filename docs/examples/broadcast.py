# SPDX-License-Identifier: MIT
"""A node for Maelstrom's workload broadcast; broadcast.lua tests it."""

import json
import sys
import threading
import time

RETRIES = True  # without them, a partition loses messages for good

lock = threading.Lock()
name, neighbours, seen = None, [], set()
unconfirmed = set()  # pairs of a neighbour and a message


def send(dest, **body):
    print(json.dumps({"src": name, "dest": dest, "body": body}), flush=True)


def learn(message):
    if message not in seen:
        seen.add(message)
        for neighbour in neighbours:
            unconfirmed.add((neighbour, message))
            send(neighbour, type="gossip", message=message)


def retry():
    while RETRIES:
        time.sleep(0.1)
        with lock:
            for neighbour, message in unconfirmed:
                send(neighbour, type="gossip", message=message)


threading.Thread(target=retry, daemon=True).start()
for line in sys.stdin:
    received = json.loads(line)
    sender, body = received["src"], received["body"]
    kind = body["type"]
    answer = {"type": kind + "_ok", "in_reply_to": body.get("msg_id")}
    with lock:
        if kind == "init":
            name = body["node_id"]
        elif kind == "topology":
            neighbours = body["topology"][name]
        elif kind in ("broadcast", "gossip"):
            learn(body["message"])
            if kind == "gossip":
                answer["message"] = body["message"]
        elif kind == "gossip_ok":
            unconfirmed.discard((sender, body["message"]))
            continue
        elif kind == "read":
            answer["messages"] = sorted(seen)
        else:
            answer.update(type="error", code=10, text="not supported")
        send(sender, **answer)
