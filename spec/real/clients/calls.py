# SPDX-License-Identifier: MIT
"""calls.py CASE ARGUMENTS: the cases of calls_spec.lua, as in calls.mjs."""

import math
import os
import signal
import sys
import time
import warnings
from concurrent.futures import ThreadPoolExecutor

from luaraft_client import Client, Error

warnings.filterwarnings("ignore", "luaraft: nothing refers")
client = Client(timeout=60)
start = ThreadPoolExecutor().submit


def say(*words):
    print(*(str(w).lower() if isinstance(w, bool) else w for w in words),
          flush=True)


def fails(call, *arguments, **options):
    try:
        say("returned", call(*arguments, **options))
    except Error as error:
        say(type(error).__name__, error.code)
        return error


def rows(name):
    return len(client.query(["locks", name])["rows"])


def await_rows(name, count):
    while rows(name) != count:
        time.sleep(0.02)


def values():
    for value in [b"\xff\x00", 'é\n"😀', '"\\' * 50000, 2**63 - 1, -2**53 - 1,
                  "9007199254740993", 1e300, -math.inf, False,
                  {"$bytes": "no", "in": [b"\x80", 0.1]}]:
        client.propose(["set", b"\xfe", value])
        assert client.query(["get", b"\xfe"])["value"] == value, value
    fails(client.propose, ["set", "large", 2**64])
    fails(client.propose, ["no such command"])
    try:
        client.propose(["set", "map", {"$bytes": "00"}])
    except ValueError:
        say("no map")


def signal_at(name, count, number):
    await_rows(name, count)
    os.kill(os.getpid(), number)


def cancel(relays):
    signal.signal(signal.SIGINT, signal.default_int_handler)
    client.lock("door", ttl=3600)
    # The relay withholds the answer that grants "mute".
    for waiter, name, count in (client, "door", 2), (Client(relays), "mute", 1):
        start(signal_at, name, count, signal.SIGINT)
        try:
            waiter.lock(name, ttl=3600)
        except KeyboardInterrupt:
            say("cancelled", rows(name))


def close():
    lock = client.lock("gate", ttl=3600)
    other = Client(timeout=60)
    watching = start(list, other.watch("nothing"))
    waiting = start(other.lock, "gate")
    await_rows("gate", 2)
    began = time.monotonic()
    other.close()
    assert time.monotonic() - began < 4  # a query would wait for 5 s
    say(rows("gate"), len(watching.result()))
    fails(waiting.result)
    fails(other.propose, ["put", "closed", 1])
    client.close()
    say(lock.held, lock.ended.wait())


def terminate():
    def close_other(*_):
        began = time.monotonic()
        other.close()
        say(time.monotonic() - began < 5)  # it would wait 6 s for itself

    client.lock("exit", ttl=3600)
    other = Client(timeout=60)
    signal.signal(signal.SIGTERM, close_other)
    start(signal_at, "exit", 2, signal.SIGTERM)
    fails(other.lock, "exit")
    say(rows("exit"))


def unknown(relays):
    lossy = Client(relays, timeout=1.5)
    error = fails(lossy.propose, ["put", "void", "a"])
    client.propose(["put", "void", "a"], key=error.key)
    fails(client.propose, ["put", "void", "b"], key=error.key)
    client.take("void").done()
    fails(client.take, "void", wait=0)
    fails(lossy.propose, ["put", "void", "b"], key="mine")
    nobody = Client(os.environ["LUARAFT_TO"].split(":")[0] + ":1", timeout=0.1)
    fails(nobody.propose, ["put", "void", "b"])
    fails(nobody.propose, ["put", "void", "b"], key="mine")


def unknown_in_line(relays):
    command = ["acquire", "turn", "bob", "1h"]
    with client.lock("turn", ttl=3600):
        waiting = start(Client(relays, timeout=3).propose, command, wait=60)
        await_rows("turn", 2)
    key = fails(waiting.result).key
    token = client.propose(command, wait=0, key=key)
    say(client.query(["holder", "turn"])["token"] == token, rows("turn"))


def overdue(relays):
    slow = Client(relays, timeout=12)
    failing = start(slow.propose, ["mute"])
    lock = slow.lock("mute too", ttl=3)
    say(lock.held, client.query(["holder", "mute too"])["token"] == lock.token)
    fails(failing.result)


def refusals(_):
    client.propose(["permit", "api", 1, "1h"])
    error = fails(client.propose, ["permit", "api", 1, "1h"])
    say(error.message, error.detail["retry_ms"] > 0)
    fails(next, client.watch("changes", after="9-9"))


def eager(relays):
    with Client(relays).lock("eager", ttl=3600) as lock:
        say(lock.ended.wait(2))


def lost():
    def outlive(hold, command):
        with hold:
            client.propose(command)
            say(hold.ended.wait(), hold.held)

    lock, lease = client.lock("taken", ttl=3600), client.lease(ttl=3600)
    fails(outlive, lock, ["release", "taken", lock.token])
    fails(outlive, lease, ["lease.revoke", lease.id])
    fails(lease.set, "key", 1)


def jobs():
    client.propose(["put", "work", "a"])
    try:
        with client.take("work", ttl=3600):
            raise KeyError
    except KeyError:
        with client.take("work", ttl=3600) as job:
            say(job.value, job.attempt)
    say(job.done())
    client.propose(["put", "work", "b"])
    job = client.take("work", ttl=3)
    client.propose(["purge", "work"])
    say(job.ended.wait())


def lost_job():
    def outlive():
        with client.take("undone", ttl=3600) as job:
            job.ended.deadline = 0  # as after an outage

    client.propose(["put", "undone", "a"])
    fails(outlive)
    with client.take("undone", ttl=3600, wait=60) as job:
        say(job.value, job.attempt)


def count():
    ann, bob, cy = (client.lock("pool", count=3, ttl=3600) for _ in range(3))
    fails(client.lock, "pool", count=3, wait=0)
    client.propose(["release", "pool", bob.token])
    bob.ended.wait()
    say(ann.held, bob.held, cy.held)
    ann.release()
    with client.lock("pool", count=3, ttl=3):
        time.sleep(3.1)
    say(cy.held, rows("pool"))


def denied(*certificates):
    for tls in certificates:
        other = Client(tls=tls, timeout=60)
        error = fails(other.propose, ["put", "denied", 1])
        # The client has refused the member of another cluster, not the reverse.
        assert ("/next/" in tls) == (":next:member:" in error.message)
        fails(other.lock, "denied")
        fails(lambda: next(other.watch("changes", after="0-0"))["value"]["key"])


def outage():
    def on_contact(has_contact):
        say("contact", has_contact)
        if not has_contact:
            say("ended", brief.ended.wait())

    watch = Client(timeout=3).watch("changes", on_contact=on_contact)
    lock, brief = client.lock("a", ttl=3600), client.lock("b", ttl=3)
    waiting = start(client.lock, "a")
    await_rows("a", 2)
    say("ready")
    say(next(watch)["value"]["key"], lock.held)
    watch = client.watch("changes", after=watch.position)
    say("ready")
    fails(next, watch)
    say(lock.ended.wait(), waiting.result().held)


globals()[sys.argv[1]](*sys.argv[2:])
