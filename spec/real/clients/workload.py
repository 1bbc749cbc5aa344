# SPDX-License-Identifier: MIT
"""workload.py MEMBERS RELAYS [fork]: prints the operations of threads that
share one client, as workload/promises.lua reads them. A job in "stop" ends it.
With "fork", children write and work, and leave the block of each lock."""

import itertools
import json
import os
import sys
import tempfile
import time
import traceback
import warnings
from concurrent.futures import ThreadPoolExecutor

from luaraft_client import Client, OutcomeUnknown, Refused

direct, client = Client(sys.argv[1]), Client(sys.argv[2])
history = {"lock": [], "jobs": [], "watch": []}
is_over, is_forking = False, "fork" in sys.argv
warnings.filterwarnings("ignore", "luaraft: nothing refers|.*multi-threaded")


def now():
    return time.monotonic() * 1e6


def note(kind, process, f, key, began, input, output, outcome="ok"):
    history[kind].append(dict(
        process=process, f=f, key=key, input=input, output=output,
        outcome=outcome, call_time=began, end_time=now()))
    return history[kind][-1]


def run(kind, step, *arguments):
    """Runs a step, perhaps in a child, whose operations it then collects."""
    if not is_forking:
        step(*arguments)
        return
    with tempfile.TemporaryFile(buffering=0) as file:
        child = os.fork()
        if child == 0:
            try:
                history[kind] = []
                step(*arguments)
                file.write(json.dumps(history[kind]).encode())
            except BaseException:
                traceback.print_exc()
            os._exit(0)
        os.waitpid(child, 0)
        file.seek(0)
        history[kind].extend(json.load(file))


def hold(through, process, name):
    """The judge gets the time for which the client says that it holds it."""
    began = now()
    lock = through.lock(name, ttl=3)
    got = note("lock", process, "acquire", name, began, 0,
               {"result": lock.token})
    got["input"] = (now() + lock.left * 1e6 - began) * 16 / 15
    return lock


def locker(process):
    while not is_over:
        lock = hold(client, process, "door")
        if is_forking:
            run("lock", lock.__exit__, SystemExit, None, None)
        time.sleep(0.03)
        note("lock", process, "release", "door", now(), lock.token, None)
        lock.release()


def cut_off():
    lock = hold(client, "late", "late")
    hold(direct, "rival", "late")
    assert lock.ended.wait(60)


def writer(kind, verb, f):
    def write(value):
        began, result, outcome = now(), None, "ok"
        try:
            result = client.propose([verb, "mail", value])
        except OutcomeUnknown:
            outcome = "unknown"
        note(kind, f, f, "mail", began, value, result, outcome)

    for value in itertools.count(1):
        run(kind, write, value)
        time.sleep(0.03)
        if is_over:
            return


def work(process):
    began = now()
    try:
        job = client.take("mail", ttl=3, wait=0.5)
    except (Refused, OutcomeUnknown):
        return
    note("jobs", process, "take", "mail", began, 3e6,
         {"result": {"id": job.id, "value": job.value}})
    began = now()
    note("jobs", process, "done", "mail", began, job.id, job.done())


def worker(process):
    while not is_over:
        run("jobs", work, process)


def read(process, watch, last, count=None):
    for event in itertools.islice(watch, count):
        note("watch", process, "read", "changes", now(), last,
             {"events": [event], "position": event["position"], "more": True})
        last = event["position"]
    return last


with ThreadPoolExecutor(9) as pool, client:
    watch = client.watch("changes", after="0-0")
    tasks = [pool.submit(*task) for task in [
        (locker, 1), (locker, 2), (cut_off,), (worker, 3), (worker, 4),
        (writer, "jobs", "put", "put"), (writer, "watch", "set", "write")]]
    watcher = pool.submit(read, 5, watch, "0-0")
    direct.take("stop").done()
    is_over = True
    for task in tasks:
        task.result()
    end = direct.query(["events", "changes"])["position"]
    while watch.position != end and not watcher.done():
        time.sleep(0.01)
    watch.close()
    watcher.result()
    # This reader starts a new watch after every fifth event.
    last = position = "0-0"
    while position != end:
        watch = client.watch("changes", after=position)
        left = int(end.split("-")[0]) - int(position.split("-")[0])
        last = read("final", watch, last, min(5, left))
        position = watch.position
    note("watch", "final", "read", "changes", now(), last,
         {"events": [], "position": end, "more": False})
    while any(direct.query(["counts", "mail"]).values()):
        work("final")
    note("jobs", "final", "counts", "mail", now(), None, None)
print(json.dumps(history))
