# SPDX-License-Identifier: MIT
"""Takes orders from the queue, and books them in the ledger under a lock."""

import time

from store import MISTAKE, store


def work() -> None:
    job, order = store.take()
    if MISTAKE == "ack":
        store.done(job)
    token = store.lock()
    fence = 0 if MISTAKE == "fence" else token
    rows = store.load(fence)
    if [job, order] not in rows:
        print("charging order", order, "with token", token)
        time.sleep(0.2)
        store.save(fence, rows + [[job, order]])
    store.unlock(token)
    if MISTAKE != "ack":
        store.done(job)


while True:
    try:
        work()
    except store.Error as error:
        print("starting over after", repr(error))
        time.sleep(0.1)
