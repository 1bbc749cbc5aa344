# SPDX-License-Identifier: MIT
"""hosts.py CASE: the cases of hosts_spec.lua. Each one prints nothing."""

import asyncio
import base64
import contextlib
import itertools
import os
import pathlib
import pickle
import signal
import socket
import ssl
import subprocess
import sys
import threading
import time
import warnings
from concurrent.futures import ThreadPoolExecutor

import luaraft_client
from luaraft_client import AsyncClient, Cancel, Client, Error

warnings.filterwarnings("ignore", ".*multi-threaded")
client = Client(timeout=60)
start = ThreadPoolExecutor().submit
NAME, LARGE = sys.argv[1], "x" * 30000
post = luaraft_client._Link.post


def after_responses(hook):
    """Calls hook(call) between each response and its caller."""
    def hooked(link, call, *more):
        response = post(link, call, *more)
        hook(call)
        return response
    luaraft_client._Link.post = hooked


def error_of(call, *arguments, **options):
    try:
        call(*arguments, **options)
    except (Error, KeyboardInterrupt) as error:
        return error
    raise AssertionError("it has returned")


def rows():
    return len(client.query(["locks", NAME])["rows"])


def until(is_true):
    while not is_true():
        time.sleep(0.02)


def join(child):
    assert os.waitpid(child, 0)[1] == 0


def in_child(work):
    child = os.fork()
    if child == 0:
        signal.alarm(30)
        os._exit(0 if work() else 1)
    join(child)


async def cancelled(task):
    task.cancel()
    await asyncio.wait([task])
    assert task.cancelled()


# ---- keys; the member has room for 64 KiB of them --------------------------

def many_commands():
    for number in range(600):
        with Client() as brief:
            brief.propose(["set", NAME, number])
    error_of(client.take, NAME, wait=0)
    assert len(luaraft_client._Series.idle) == 1


def large_results():
    for _ in range(5):
        client.propose(["put", NAME, LARGE])
        in_child(lambda: Client().take(NAME, wait=0).release())


def abandoned_series():
    cancel = Cancel()

    def lose(_):
        if not cancel.is_set():
            cancel.set()
            raise OSError

    after_responses(lose)
    key = error_of(client.propose, ["put", NAME, 1], cancel=cancel).key
    second = client.propose(["put", NAME, 2])
    assert client.propose(["put", NAME, 1], key=key) < second


def later_attempt():
    def lose(call):
        if call.body.endswith(b",null]"):
            client.propose(["put_many", NAME, [1, 2]])
        elif b"line.try" in call.body and not cancel.is_set():
            cancel.set()
            raise OSError

    cancel, take = Cancel(), ["take", NAME, "1h"]
    after_responses(lose)
    key = error_of(client.propose, take, wait=60, cancel=cancel).key
    assert client.propose(take, wait=60, key=key)["value"] == 1
    assert client.query(["counts", NAME])["taken"] == 1


def failed_forget():
    def fail(call):
        if call.path == "/forget" and failures:
            raise failures.pop()

    failures = [OSError, KeyboardInterrupt]
    client.propose(["put", NAME, LARGE])
    after_responses(fail)
    assert isinstance(error_of(client.take, NAME, ttl=3600), KeyboardInterrupt)
    with client.take(NAME, wait=20) as job:
        assert (job.value, job.attempt, failures) == (LARGE, 2, [])


def cancel_at_once():
    def hook(call):
        carried.append(call.carried)
        keys.append(call.key)
        if not cancel.is_set():
            cancel.set()
            client.propose(["set", NAME, 2])

    cancel, carried, keys = Cancel(), [], []
    client.propose(["set", NAME, 0])
    after_responses(hook)
    client.propose(["set", NAME, 1], cancel=cancel)
    assert keys[0] in carried[1], carried


def answered_first():
    def send_and_cancel(link, data):
        send(link, data)
        link.is_ready(False, 60)
        cancel.set()

    cancel, send = Cancel(), luaraft_client._Link.send
    luaraft_client._Link.send = send_and_cancel
    assert client.propose(["put", NAME, 1], cancel=cancel)


def reset():
    """After a plain close, the kernel would go on sending the command."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        other, cancel = Client("%s:%d" % server.getsockname()), Cancel()
        start(other.propose, 1, cancel=cancel)
        with server.accept()[0] as stream:
            stream.recv(1)
            cancel.set()
            until(lambda: stream.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR))


def old_tls():
    luaraft_client.ssl.HAS_TLSv1_3 = False
    try:
        luaraft_client._Tls.new_context(None, None)
    except ValueError as error:
        assert "expected a Python with TLS 1.3" in str(error)
    else:
        raise AssertionError("expected an error")


def crowded():
    def refuse(_link, _call, query, *_):
        if "wait=" not in query:
            return 200, {"result": None}
        waits.append(query)
        return 503, {"error": "overloaded"}

    waits, luaraft_client._Link.post = [], refuse
    client.query(["get", NAME], wait=1)
    assert len(waits) <= 2, waits


def skip(seconds):
    """Moves the client's clock."""
    now = luaraft_client.monotonic
    luaraft_client.monotonic = lambda: now() + seconds


def distant():
    def ask(_members, address, _call, _timeout, _wait, _stop, connect):
        skip(1)
        if address == "leader:1":
            return 200, {"result": connect}
        return 307, {"error": "not_leader", "leader": "leader:1"}

    luaraft_client._Members.ask = ask
    assert 2 < Client("follower:1", timeout=300).propose(["add"]) < 100


def busy_leader():
    def expire(_link, _call, query, *_):
        timeouts.append(int(query.split("=")[1][:-2]))
        skip(timeouts[-1] / 1000)
        status, error, is_overloaded = ends.pop(0)
        return status, {"error": error, "is_overloaded": is_overloaded}

    luaraft_client._Link.post = expire
    dropped, logged = (503, "overloaded", True), (504, "timeout", True)
    for kind, code, *ends in [("Failed", "overloaded", dropped, dropped),
                              ("OutcomeUnknown", "timeout", logged, dropped)]:
        timeouts = []
        two = Client(os.environ["LUARAFT_TO"] + ",127.0.0.1:1", timeout=300)
        error = error_of(two.propose, ["add"])
        assert (type(error).__name__, error.code) == (kind, code), error
        assert error.message.startswith("the cluster is overloaded")
        assert "127.0.0.1:1:" not in error.message
        assert len(timeouts) == 2 and timeouts[0] // 1000 == 100, timeouts
    timeouts, ends = [], [(504, "timeout", False)] * 99
    assert error_of(client.propose, ["add"]).code == "unknown"


def newest_first():
    async def place_of_last(before, after):
        """Starts calls, cancels one, and starts more. Returns the place in
        which the last call begins. No call may fail."""
        def calls(count):
            return [asyncio.ensure_future(shared.propose(next(numbers)))
                    for _ in range(count)]

        gate.clear()
        began.clear()
        numbers = iter(range(999))
        tasks = calls(before + 1)
        while len(began) < 32:
            await asyncio.sleep(0.01)
        await cancelled(tasks.pop())
        tasks += calls(after)
        await asyncio.sleep(0)
        skip(1)
        gate.set()
        await asyncio.gather(*tasks)
        assert before not in began
        return began.index(before + after)

    async def main():
        assert await place_of_last(50, 200) < 125
        assert await place_of_last(200, 20) > 125  # a burst and a few more

    def propose(_client, command, **_):
        began.append(command.plain)
        gate.wait()
        time.sleep(0.001)

    gate, began = threading.Event(), []
    shared = AsyncClient(timeout=300, batch=False)
    Client.propose = propose
    asyncio.run(main())


def slow():
    def ask(_members, address, call, *_):
        asked.append((address, call.path))
        state = own if address == asked[0][0] else other
        if call.path == "/query":
            return 200, {"result": address, "is_slow": True}
        if call.path == "/status":
            return 200, {"result": {"id": 1, **state}}
        if "error" in state:
            return 503, state
        return 200, {"result": {"healthy": True}}

    luaraft_client._Members.ask = ask
    luaraft_client._spawn = lambda work: work()
    disk, machine = {"slow": "disk"}, {"slow": "machine"}
    for own, other, moves in [
            (disk, disk, False), (disk, {"error": "not_leader"}, False),
            (disk, {}, True), (machine, {}, True)]:
        asked, reader = [], Client("127.0.0.1:1,127.0.0.1:2")
        answers = {reader.query(["get"], read="stale") for _ in range(2)}
        assert (len(answers) == 2) == moves, (own, other)
        assert sum(path == "/query" for _, path in asked) == 2, asked


def cloned_series():
    def put(seconds):
        """Acts as a clone that wakes at that time, and returns its stem."""
        idle[:], time.time = image, lambda: seconds
        client.propose(["put", NAME, 1])
        assert idle[-1][2] < 10**15
        return idle[-1][1]

    idle, image = luaraft_client._Series.idle, []
    stem, image = put(2e9), idle[:]
    assert put(2e9) == put(2e9 + 0.0001) == put(2e9 + 0.0002) == stem
    assert stem not in (put(2e9 + 100), put(2e9 - 100), put(1e11))
    assert client.query(["counts", NAME])["free"] == 7


# ---- programs for the client of 1.0.0 --------------------------------------

def subclass():
    class Own(Client):
        _stop = _propose = None

        def propose(self, command, *, wait=None, key=None):
            verbs.append(command[0])
            return super().propose(command, wait=wait, key=key)

        def query(self, question, *, wait=0, read="linear", max_age=None):
            return super().query(question, wait=wait)

    own, verbs = Own(timeout=60), []
    assert error_of(own.take, NAME, wait=0).code == "not_ready"
    with own.lease(ttl=3600) as lease:
        lease.set(NAME, 1)
    assert verbs == ["set"]


def late_import():
    last = f"__import__('luaraft_client').Client().propose({['put', NAME, 1]})"
    program = f"import atexit, threading; atexit.register(lambda: {last})"
    subprocess.run([sys.executable, "-c", program], cwd=sys.path[0])
    assert client.query(["counts", NAME])["free"] == 1


def late_loop():
    async def put():
        for other in early, AsyncClient(), AsyncClient(batch=False):
            await other.propose(["put", NAME, 1])
            await (await other.take(NAME)).done()

    def serve():
        threading.main_thread().join()
        asyncio.run(put())

    early = AsyncClient()
    if sys.version_info[:2] != (3, 12):  # it starts no thread by then
        threading.Thread(target=serve).start()


# ---- fork ------------------------------------------------------------------

def own_series():
    def put(pid):
        os.getpid = lambda: pid
        client.propose(["put", NAME, 1])
        return stems[-1]

    stems = []
    after_responses(lambda call: stems.append(call.key.split(".")[0]))
    first = put(1)
    in_child(lambda: put(1) != first)  # it has got a dead ancestor's id
    assert put(1) == first
    assert put(2) != first  # a fork in C runs no hooks


def own_sender():
    """The leader would refuse a sibling's repetitions of a cancelled key."""
    def sender(pid):
        os.getpid = lambda: pid
        call = luaraft_client._Call("/cancel", b"[]")
        return client._members.canceller.mark(call).split(".")[0]

    assert sender(1) == sender(1) != sender(2)  # a fork in C runs no hooks


def taken_mutex():
    def occupy():
        with luaraft_client._guard:
            taken.set()
            forking.wait()

    taken, forking = threading.Event(), threading.Event()
    sys.setswitchinterval(60)  # the thread goes on only if the fork waits
    os.register_at_fork(before=forking.set)
    start(occupy)
    taken.wait()
    in_child(lambda: client.propose(["put", NAME, 1]))


def inherited_blocks():
    client.propose(["put", NAME, 1])
    with client, client.lock(NAME, ttl=3600), client.lease(ttl=3600) as lease:
        with client.take(NAME, ttl=3600):
            child = os.fork()
            if child == 0:
                return
            join(child)
            assert rows() == 1
            assert client.query(["counts", NAME])["taken"] == 1
            lease.set(NAME, 1)


def own_block():
    def finish():
        with job:
            return True

    client.propose(["put", NAME, 1])
    job = client.take(NAME, ttl=3600)
    in_child(finish)
    assert not job.done()


def inherited_pool():
    def put():
        return asyncio.run(shared.propose(["put", NAME, 1]))

    shared = AsyncClient(timeout=60)
    for _ in range(3):
        put()
        in_child(put)


def deadline():
    lock = client.lock(NAME, ttl=2)
    socket.getaddrinfo = lambda *_, **__: threading.Event().wait()
    luaraft_client._Link.is_usable = lambda _: False
    in_child(lambda: lock.ended.wait() and not lock.held)
    assert lock.ended.wait(30) and lock.ended.is_set() and not lock.held


# ---- TLS -------------------------------------------------------------------

def handshake():
    def slowly(sock):
        inside.set()
        forking.wait()
        inside.clear()
        do_handshake(sock)

    inside, forking = threading.Event(), threading.Event()
    do_handshake = ssl.SSLSocket.do_handshake
    ssl.SSLSocket.do_handshake = slowly
    sys.setswitchinterval(60)
    os.register_at_fork(before=forking.set)
    start(rows)
    inside.wait()
    in_child(lambda: not inside.is_set() and rows() == 0)


def patched_socket():
    client.propose(["set", NAME, 1])
    socket.socket = type("Patched", (socket.socket,), {})
    client.propose(["set", NAME, 2])
    idle = client._members.pool.idle
    assert [type(link.sock) for link in idle] == [socket.socket]


def patched_ssl():
    """gevent does this after 'client' was made, under gunicorn --preload."""
    class Patched(ssl.SSLContext):
        minimum_version = verify_flags = 0  # their setters would recurse
        verify_mode = None
        wrap_socket = ssl.SSLContext.wrap_socket

    del ssl.SSLContext.wrap_socket
    ssl.SSLContext = Patched
    client.propose(["set", NAME, 1])


def forged_list():
    path = pathlib.Path(os.environ["LUARAFT_TLS"], "revoked.crl")
    rows()
    first, *lines, last = path.read_bytes().splitlines(True)
    der = bytearray(base64.b64decode(b"".join(lines)))
    der[-3] ^= 1
    path.write_bytes(first + base64.encodebytes(der) + last)
    error = error_of(Client().query, ["get", NAME])
    assert error.code == "denied" and "has signed" in error.message


# ---- cancelling ------------------------------------------------------------

def cancel_wait():
    cancel = Cancel()
    with client.lock(NAME, ttl=3600, cancel=cancel):
        waiting = start(client.lock, NAME, cancel=Cancel(Cancel(cancel)))
        until(lambda: rows() == 2)
        cancel.set()
        assert error_of(waiting.result, 30).code == "cancelled"
        assert rows() == 1


def cancel_late():
    cancel = Cancel()
    after_responses(lambda _: cancel.set())
    assert error_of(client.lock, NAME, cancel=cancel).code == "cancelled"
    assert rows() == 0


def unreferenced():
    with warnings.catch_warnings(record=True) as said:
        client.lock(NAME).release()
        assert not said
        ended = client.lock(NAME, ttl=3).ended
    assert f"the Lock '{NAME}'" in str(said[0].message)
    renewed = threading.Event()
    after_responses(lambda call: b"renew" in call.body and renewed.set())
    assert renewed.wait(30) and not ended.is_set()


# ---- asyncio ---------------------------------------------------------------

async def many_tasks(other):
    def note(call):
        if b"line.try" in call.body:
            joined.add(call.key)

    luaraft_client._WAITING_MAX, joined, tasks = 40, set(), []
    async with await other.lock(NAME, ttl=3600):
        after_responses(note)
        for count in range(1, 101):
            tasks.append(asyncio.create_task(other.lock(NAME)))
            while len(joined) < count:
                await asyncio.sleep(0.002)
        until(lambda: len(os.listdir("/proc/self/fd")) < 80)
        last = asyncio.create_task(other.take(NAME))
        await asyncio.to_thread(until, lambda: len(joined) > 100)
        await other.propose(["put", NAME, "a"])
        assert await (await last).done()
        await asyncio.gather(*map(cancelled, tasks))
        until(lambda: rows() == 1)


async def moving_up(other):
    luaraft_client._WAITING_MAX, luaraft_client._TURN_PAUSE = 1, 3600
    tasks = [asyncio.create_task(other.take(NAME)) for _ in range(3)]
    await asyncio.to_thread(
        until, lambda: len(other._client._members.waiters.naps) == 2)
    await other.propose(["put_many", NAME, [1, 2, 3]])
    for task in tasks:
        assert await (await task).done()


async def outage(_):
    def ask(_members, _address, call, *_):
        queued.wait()
        asked.append(call)
        if b"fine" in call.body:
            return 200, {"result": "fine"}
        now[0] += 100
        return 503, {"error": "not_leader"}

    async def burst(*calls):
        queued.clear()
        tasks = asyncio.gather(*calls, return_exceptions=True)
        await asyncio.sleep(0)
        queued.set()
        return [type(outcome).__name__ for outcome in await tasks]

    now, asked, queued = [0], [], threading.Event()
    luaraft_client.monotonic = lambda: now[0]
    luaraft_client._Members.ask, luaraft_client._POOL_MAX = ask, 1
    other = AsyncClient(batch=False)
    assert await burst(
        other.propose(1), other.query("fine", read="stale"), other.propose(2),
        other.propose(3, key="own"), other.lease(),
    ) == ["Failed", "str", "Failed", "OutcomeUnknown", "Failed"]
    assert len(asked) == 2
    # That outage says nothing about a later command, however long it is queued.
    assert (await burst(other.query(1), other.propose("fine")))[1] == "str"


async def lone_failure(_):
    def ask(_members, _address, call, *_):
        if call.body == b"1":
            first.set()
            third.wait()
            luaraft_client.monotonic = lambda: time.monotonic() + 100
            return 503, {"error": "overloaded"}
        first.wait()
        if call.body == b"3":
            queued.wait()
            third.set()
            over.wait(30)
        return 200, {"result": True}

    first, third, queued, over = (threading.Event() for _ in range(4))
    luaraft_client._Members.ask, luaraft_client._POOL_MAX = ask, 2
    other = AsyncClient(batch=False)
    tasks = [asyncio.create_task(other.propose(n)) for n in (1, 2, 3, 4)]
    await asyncio.sleep(0)
    queued.set()
    await asyncio.wait([tasks[0], tasks[3]])
    over.set()
    assert tasks[0].exception() and tasks[3].result()


def alarm():
    def on_alarm(*_):
        raise TimeoutError("the program's own")

    signal.signal(signal.SIGALRM, on_alarm)
    with client.lock(NAME, ttl=3600):
        signal.setitimer(signal.ITIMER_REAL, 0.3)
        try:
            Client().lock(NAME, wait=5)
        except TimeoutError as error:
            assert str(error) == "the program's own"


def interrupted():
    """Raises at each call and return in turn, as a signal's handler may."""
    def interrupt(_frame, event, _argument):
        if event in ("call", "return") and next(countdown) == 0:
            raise KeyboardInterrupt

    def is_free():
        is_taken = luaraft_client._guard.acquire(False)
        return is_taken and not luaraft_client._guard.release()

    waiters = client._members.waiters
    waiters.in_line.append(0)
    luaraft_client._FAREWELL = 0.001
    for wait in [lambda: Cancel().wait(0.001), waiters.wait_until_left]:
        for steps in range(40):
            countdown = itertools.count(steps, -1)
            with contextlib.suppress(KeyboardInterrupt):
                sys.setprofile(interrupt)
                wait()
                sys.setprofile(None)
            assert start(is_free).result(), steps


async def short_of_time(other):
    """Each call comes in its own turn of the loop, during a handshake."""
    posts, tasks = [], []
    after_responses(posts.append)
    with luaraft_client._tls_guard:
        for _ in range(20):
            tasks.append(asyncio.create_task(other.query(["get", NAME])))
            await asyncio.sleep(0.002)
    await asyncio.gather(*tasks)
    assert len(posts) == 1, len(posts)


async def closed_threads(other):
    def count():
        return len(sys._current_frames())

    before, ends = count(), time.monotonic() + luaraft_client._RECENT / 2
    await asyncio.gather(*(other.query(["get", NAME]) for _ in range(8)))
    await other.close()
    until(lambda: count() <= before)
    assert time.monotonic() < ends


async def long_queue(_):
    """Each answer is quick, but two calls arrive for each."""
    def ask(_members, _address, call, *_):
        turn.acquire()
        now[0] += 1
        served.append(int(call.body))
        return 200, {"result": True}

    now, served, tasks, turn = [0], [], [], threading.Semaphore(0)
    luaraft_client.monotonic = lambda: now[0]
    luaraft_client._Members.ask, luaraft_client._POOL_MAX = ask, 1
    other = AsyncClient(batch=False)
    for n in range(30):
        tasks += [asyncio.create_task(other.query(2 * n + i)) for i in (0, 1)]
        await asyncio.sleep(0)
        turn.release()
        until(lambda: len(served) > n)
    turn.release(30)
    assert all(await asyncio.gather(*tasks))
    assert served[29] > 50, served


async def late_task(other):
    task = asyncio.create_task(other.lock(NAME, ttl=3600))
    await asyncio.sleep(0)
    # The loop is blocked, so the task does not learn that it has the lock.
    until(lambda: rows() == 1 and not other._client._members.waiters.in_line)
    await cancelled(task)
    assert rows() == 0


async def cancelled_block(other):
    async def work():
        async with await other.take(NAME, ttl=3600) as job:
            began.set()
            await job.wait_ended()

    began = asyncio.Event()
    await other.propose(["put", NAME, 1])
    task = asyncio.create_task(work())
    await began.wait()
    await cancelled(task)
    async with await other.take(NAME, wait=20) as job:
        assert job.attempt == 2
    with contextlib.suppress(luaraft_client.Lost):
        async with await other.lock(NAME, ttl=3600) as lock:
            await asyncio.gather(lock.wait_ended(),
                                 other.propose(["release", NAME, lock.token]))
        raise AssertionError("it was not lost")


async def cancelled_follow(other):
    luaraft_client._POLL, responses = 0.02, []
    followed = other.follow(["get", NAME])
    assert await followed.__anext__() == client.query(["get", NAME])
    after_responses(responses.append)
    task = asyncio.create_task(followed.__anext__())
    while len(responses) < 3 and not task.done():  # these waits end unchanged
        await asyncio.sleep(0.02)
    await cancelled(task)
    await other.propose(["set", NAME, 1])
    responses.clear()
    task = asyncio.create_task(followed.__anext__())
    await asyncio.sleep(0)
    until(lambda: responses)
    await cancelled(task)
    answers = []
    async for answer in followed:
        answers.append(answer)
        followed.close()
    assert answers == [client.query(["get", NAME])]


async def pickled(other):
    await other.propose(["set", NAME, 1])
    with client.lock(NAME) as lock:
        with pickle.loads(pickle.dumps(client)) as twin:
            assert twin.timeout == 60 and twin.query(["get", NAME])
        assert lock.held
    async with pickle.loads(pickle.dumps(other)) as twin:
        assert await twin.query(["get", NAME]) == client.query(["get", NAME])


async def cancelled_watch(other):
    watch, fetched = await other.watch("changes"), threading.Event()
    await other.propose(["set", NAME, 1])
    after_responses(lambda _: fetched.set())
    task = asyncio.create_task(watch.__anext__())
    await asyncio.sleep(0)
    fetched.wait()
    await cancelled(task)
    await other.propose(["set", NAME, 2])
    values = []
    async for event in watch:
        values.append(event["value"]["value"])
        if 2 in values:
            watch.close()
    assert values == [1, 2]


def shared_watch():
    watch, both = client.watch("changes"), threading.Barrier(2)
    client.propose(["set", NAME, 1])
    client.propose(["set", NAME, 2])
    after_responses(lambda _: both.wait())  # both get the same events
    readers = [start(next, watch) for _ in range(2)]
    events = [reader.result() for reader in readers]
    after_responses(lambda _: None)
    client.propose(["set", NAME, 3])
    events.append(next(watch))
    values = sorted(event["value"]["value"] for event in events)
    assert values == [1, 2, 3], values


async def shared_async_watch(other):
    watch = await other.watch("changes")
    await other.propose(["set", NAME, 1])
    await other.propose(["set", NAME, 2])
    events = await asyncio.gather(watch.__anext__(), watch.__anext__())
    await other.propose(["set", NAME, 3])
    events.append(await watch.__anext__())
    values = sorted(event["value"]["value"] for event in events)
    assert values == [1, 2, 3], values


async def awaited_contact(other):
    seen = []

    async def note(has_contact):
        await asyncio.sleep(0)
        seen.append(has_contact)

    await other.propose(["set", NAME, 1])
    follow = other.follow(["get", NAME], on_contact=note)
    fetches = [follow._stream._fetch, lambda _: None]  # an outage comes first
    follow._stream._fetch = lambda stop: fetches.pop()(stop)
    await follow.__anext__()
    assert seen == [False, True]


def prompt_contact():
    waits = []

    def fail(_address, _call, _timeout, wait, *_):
        waits.append(wait)
        return 503, {"error": "closed"}

    other = Client(timeout=3)
    other._members.ask = fail
    luaraft_client.monotonic = lambda: len(waits)  # a request takes a second
    luaraft_client._PAUSE = 0
    follow = other.follow(["get", NAME], on_contact=lambda _: follow.close())
    assert list(follow) == []
    assert waits == [3, 0, 0, 0], waits


async def delayed_release(other):
    await other.propose(["put", NAME, 1])
    async with await other.take(NAME, ttl=3600) as job:
        with contextlib.suppress(ValueError):
            await job.release(-1)
        assert job.held
        began = time.monotonic()
        assert await job.release(0.3)
    async with await other.take(NAME, wait=30) as job:
        assert job.attempt == 2 and time.monotonic() - began > 0.25


case = globals()[NAME]
if case.__code__.co_argcount:
    asyncio.run(case(AsyncClient(timeout=60)))
else:
    case()
