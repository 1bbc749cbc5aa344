# SPDX-License-Identifier: MIT
"""A client of a luaraft cluster, over HTTP. The manual is docs/clients.md.

It needs Python 3.9 and no package. Times are in seconds. Threads may share a
client. (luaraft.py is another module: it runs a program in the simulator.)
"""

from __future__ import annotations

import collections
import contextlib
import hashlib
import http.client
import itertools
import json
import math
import os
import re
import socket
import ssl
import threading
import uuid
import weakref
from pathlib import Path
from threading import Event
from time import monotonic
from typing import Any, Callable, Iterable, TypeVar
from urllib.parse import unquote, urlencode, urlsplit

_PAUSE = 0.1  # before members that have all failed are asked again
_POLL = 5.0  # the longest wait at one member, which may have fallen silent
_FAREWELL = 3.0  # the longest time for leaving a line, or giving a lock back
_TIMEOUT_MAX = 300.0  # a command must not be repeated after its key expires
_TRUSTED = 0.99  # the part of a ttl to rely on: clocks differ in speed
_LATE_MAX = 5  # how many leases may arrive nearly spent until a call gives up
_SPARE_MAX = 16  # idle connections, and those that only watch a lock or lease

# After these errors a later request may succeed.
_PASSING = {"busy", "closed", "disk_full", "diverged", "machine", "no_memory",
            "not_leader", "overloaded", "timeout", "too_stale", "unknown",
            "unreachable"}

_H = TypeVar("_H", bound="Hold")


class Error(Exception):
    """The base of this module's exceptions."""

    def __init__(self, code: str, message: str, detail: Any = None) -> None:
        super().__init__(code, message, detail)
        self.code, self.message, self.detail = code, message, detail or {}

    def __str__(self) -> str:
        return f"{self.code}: {self.message}"


class Refused(Error):
    """The service has refused the call, with a code of its own."""


class PositionLost(Refused):
    """The events after a watch's position are gone: read the state again."""


class Failed(Error):
    """Nothing was applied; or, with apply_failed, the handler has an error."""


class OutcomeUnknown(Error):
    """The command may have been applied. Repeat it only with this key."""

    key = ""

    def _with_key(self, key: str) -> OutcomeUnknown:
        self.key = key
        return self


class Lost(Error):
    """A lock or lease has ended before its with block."""


# ---- values ----------------------------------------------------------------

def _special(value: dict[Any, Any]) -> Any:
    """Returns the bytes or number that a map stands for, or else the map."""
    if len(value) == 1:
        digits = value.get("$bytes")
        if isinstance(digits, str) and re.fullmatch(
                "(?:[0-9a-fA-F]{2})*", digits):
            return bytes.fromhex(digits)
        if value.get("$number") in ("nan", "inf", "-inf"):
            return float(value["$number"])
    return value


def _plain(value: Any) -> Any:
    if isinstance(value, (bytes, bytearray)):
        return {"$bytes": value.hex()}
    if isinstance(value, float) and not math.isfinite(value):
        return {"$number": str(float(value))}
    if isinstance(value, (list, tuple)):
        return [_plain(item) for item in value]
    if isinstance(value, dict):
        if _special(value) is not value:
            raise ValueError(f"{value} would not arrive as a map")
        return {key: _plain(item) for key, item in value.items()}
    return value


def _encode(value: Any) -> bytes:
    return json.dumps(_plain(value), ensure_ascii=False).encode()


def _micros(ttl: float) -> int:
    if not 0.01 <= ttl < math.inf:
        raise ValueError(f"ttl: expected 0.01 seconds or more, got {ttl}")
    return math.ceil(ttl * 1e6)


def _duration(seconds: float) -> str:
    return f"{max(1, math.ceil(seconds * 1000))}ms"


# ---- requests --------------------------------------------------------------

def _read_tls(path: Path) -> tuple[ssl.SSLContext, str]:
    """Returns a context, and how the URIs of the cluster's members begin."""
    if path.is_dir():
        found = list(path.glob("client-*.crt")) or list(path.glob("tls.crt"))
        if len(found) != 1:
            raise ValueError(f"{path}: expected one client's certificate, got"
                             f" {len(found)}; name the file")
        path = found[0]
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.check_hostname = False  # a member is known by its URI
    first = path.read_text().partition(ssl.PEM_HEADER)[2].partition("-")[0]
    der = ssl.PEM_cert_to_DER_cert(ssl.PEM_HEADER + first + ssl.PEM_FOOTER)
    cluster = re.search(rb"urn:luaraft:[!-9;-~]+:", der)
    if not cluster:
        raise ValueError(f"{path}: expected a URI urn:luaraft:CLUSTER:...")
    context.load_cert_chain(path, path.with_suffix(".key"))
    context.load_verify_locations(path.with_name("ca.crt"))
    if path.with_name("revoked.crl").exists():
        context.load_verify_locations(path.with_name("revoked.crl"))
        context.verify_flags |= ssl.VERIFY_CRL_CHECK_LEAF
    return context, unquote(cluster[0].decode()) + "member:"


def _raise_refusal(error: Error) -> None:
    """Raises if a service has refused. A member of 0.1.0 says so, and when to
    try again, only in the text."""
    found = re.fullmatch(r"refused\((\w+)\): (.*?)(?: \[retry_ms=(\d+)\])?",
                         error.message, re.DOTALL)
    if error.code != "apply_failed" or not found:
        return
    code, text, retry_ms = found.groups()
    if retry_ms:
        error.detail["retry_ms"] = int(retry_ms)
    kind = PositionLost if code == "position_lost" else Refused
    raise kind(code, text, error.detail)


class _Call:
    """A command or question. A command without a key is safe to repeat."""

    def __init__(self, path: str, body: bytes, key: str | None = None,
                 **parameters: str) -> None:
        self.path, self.body, self.key = path, body, key
        self.parameters = parameters
        # When the first request that may have taken effect was sent.
        self.sent: float | None = None

    def error(self, code: str, message: str, detail: Any = None) -> Error:
        if self.key is None or self.sent is None:
            return Failed(code, message, detail)
        return OutcomeUnknown(code, message, detail)._with_key(self.key)


class _Members:
    """Sends calls to the member that answers. A 'stop' is an Event that
    cancels the calls that were given it."""

    def __init__(self, addresses: list[str], tls: Path | None) -> None:
        self.addresses, self.tls, self.first = addresses, tls, addresses[0]
        self.guard = threading.Condition()
        self.closed = Event()
        self.stops = weakref.WeakSet([self.closed])
        self.busy: dict[socket.socket, Event] = {}
        self.idle: list[tuple[int, str, socket.socket]] = []
        self.watchers = threading.Semaphore(_SPARE_MAX)

    def new_stop(self) -> Event:
        stop = Event()
        with self.guard:
            self.stops.add(stop)
            if self.closed.is_set():
                stop.set()
        return stop

    def cancel(self, *stops: Event) -> None:
        with self.guard:
            for stop in stops:
                stop.set()
            for link, stop in self.busy.items():
                if stop.is_set():
                    # SSLSocket.shutdown would take TLS from the other thread.
                    with contextlib.suppress(OSError):
                        socket.socket.shutdown(link, socket.SHUT_RDWR)

    def reuse(self, address: str) -> socket.socket | None:
        with self.guard:
            for entry in self.idle[::-1]:
                if entry[:2] == (os.getpid(), address):  # never the parent's
                    self.idle.remove(entry)
                    link = entry[2]
                    link.setblocking(False)
                    with contextlib.suppress(OSError):
                        try:
                            link.recv(1)
                        except (BlockingIOError, ssl.SSLWantReadError):
                            return link
                    link.close()  # as the member has done
        return None

    def connect(self, address: str, timeout: float) -> socket.socket:
        url = urlsplit("//" + address)
        link = socket.create_connection((url.hostname, url.port or 0), timeout)
        link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if not self.tls:
            return link
        with link:
            context, prefix = _read_tls(self.tls)  # it may have been renewed
            secure = context.wrap_socket(link)
        peer: Any = secure.getpeercert()
        for kind, name in peer.get("subjectAltName", ()):
            if kind == "URI" and unquote(name).startswith(prefix):
                return secure
        secure.close()
        raise ssl.SSLCertVerificationError(1, f"expected the URI {prefix}ID")

    def post(self, link: socket.socket, address: str, call: _Call,
             parameters: dict[str, str]) -> tuple[int, dict[str, Any]]:
        headers = {"Content-Type": "application/json"}
        if call.key:
            headers["Idempotency-Key"] = f'"{call.key}"'.encode().decode(
                "latin-1")
        connection = http.client.HTTPConnection(address)
        connection.sock = link
        # A member that has closed the connection may have said why.
        with contextlib.suppress(ConnectionError, ssl.SSLEOFError):
            connection.request("POST", f"{call.path}?{urlencode(parameters)}",
                               call.body, headers)
        with connection.getresponse() as response:
            text = response.read()
        answer = None
        with contextlib.suppress(ValueError):
            answer = json.loads(text, object_hook=_special)
        needed = "result" if response.status == 200 else "error"
        if not isinstance(answer, dict) or needed not in answer:
            raise OSError(f"expected a member, got status {response.status}")
        answer["leader"] = urlsplit(response.getheader("Location", "")).netloc
        return response.status, answer

    def ask(self, address: str, call: _Call, timeout: float, wait: float,
            stop: Event) -> tuple[int, dict[str, Any]]:
        """Makes one request. Without a response, it returns the status that a
        member would: 503 if nothing was done, and else 504."""
        ends, earlier = monotonic() + timeout + wait, call.sent
        parameters = dict(call.parameters, timeout=_duration(timeout))
        if wait > 0:
            parameters["wait"] = _duration(wait)
        link, status, code, is_reusable = None, 503, "unreachable", False
        try:
            link = self.reuse(address) or self.connect(address, timeout)
            with self.guard:
                self.busy[link] = stop
            if stop.is_set():
                raise OSError("cancelled")
            link.settimeout(max(0.001, ends - monotonic()))
            if call.sent is None or call.key is None:
                call.sent = monotonic()
            status, code = 504, "unknown"
            status, answer = self.post(link, address, call, parameters)
            is_reusable = link.fileno() >= 0
        except (OSError, ValueError, http.client.HTTPException) as error:
            if isinstance(error, ssl.SSLCertVerificationError) or re.search(
                    "ALERT_.*(CERTIFICATE|UNKNOWN_CA)",
                    str(getattr(error, "reason", ""))):
                status, code = 503, "denied"
            answer = {"error": code, "message": str(error)}
        finally:
            with self.guard:
                if link:
                    self.busy.pop(link, None)
                    self.idle.append((os.getpid(), address, link))
                    if not is_reusable or self.closed.is_set():
                        self.idle.pop()[2].close()
                    elif len(self.idle) > _SPARE_MAX:
                        self.idle.pop(0)[2].close()
        if status not in (200, 410, 500, 504):
            call.sent = earlier
        return status, answer

    def send(self, call: _Call, timeout: float, stop: Event,
             wait: float = 0) -> Any:
        """Asks one member after the other, and returns the result."""
        wait_ends, count = monotonic() + wait, len(self.addresses)
        ends, address = wait_ends + timeout, self.first
        turn = (self.addresses + [address]).index(address)
        errors: dict[str, Error] = {}
        for attempt in itertools.count(1):
            if stop.is_set():
                raise call.error("cancelled", "the client is closed")
            status, answer = self.ask(
                address, call, max(0.001, min(timeout / 3, ends - monotonic())),
                max(0, wait_ends - monotonic()), stop)
            if status == 200:
                return answer["result"]
            error = Error(answer["error"], answer.get("message", ""),
                          answer.get("detail"))
            if error.code in ("apply_failed", "conflict"):
                call.sent = None  # earlier requests have had the same fate
            _raise_refusal(error)
            if status < 500 and status not in (307, 408):
                raise call.error(*error.args)
            if stop.is_set():
                continue
            errors[address] = error
            address = answer.get("leader", "")
            if not address or attempt % (count + 1) == 0:
                turn += 1
                address = self.addresses[turn % count]
            self.first = address
            if attempt % (count + 1) == 0:
                stop.wait(_PAUSE)
            denied = sum(one.code == "denied" for one in errors.values())
            if monotonic() >= ends or denied > count / 2:
                break
        best = min(errors.values(), key=lambda one: (
            one.code == "unreachable", one.code == "denied",
            one.code in _PASSING))
        text = "; ".join(f"{at}: {one.message}" for at, one in errors.items())
        raise call.error(best.code, text, best.detail)

    def tell(self, command: list[Any]) -> bool:
        """Sends a last command, even after close. Returns whether it ran."""
        with contextlib.suppress(Error):
            self.send(_Call("/propose", _encode(command)), _FAREWELL, Event())
            return True
        return False


# ---- what is held for a time -----------------------------------------------

class Hold:
    """A lock, lease or job. A daemon thread renews it.

    'ended' is an Event that is set when it is lost or given back.
    """

    _renewal: list[Any]  # a command that answers whether it is held
    _release: list[Any]
    _question: list[Any] | None = None  # waits while it is held

    def __init__(self, client: Client, ttl: float) -> None:
        self._client, self._members, self._ttl = client, client._members, ttl
        self._ends, self._is_released = 0.0, False
        self._guard = threading.RLock()
        self.ended = self._members.new_stop()

    @property
    def left(self) -> float:
        """For how many seconds it is still surely held."""
        with self._guard:
            if self.ended.is_set():
                return 0.0
            return max(0.0, self._ends - monotonic())

    @property
    def held(self) -> bool:
        """Whether it is surely held. Once false, it stays false."""
        return self.left > 0

    def release(self) -> bool:
        """Gives it back. False: the cluster was not told, so it expires."""
        self._end()
        return self._members.tell(self._release)

    def __enter__(self: _H) -> _H:
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        if not self._is_released:
            was_held = self.held
            self.release()
            if kind is None and not was_held:
                raise Lost("lost", "it has ended before the block")

    def _end(self) -> None:
        self._is_released = True
        self._members.cancel(self.ended)

    def _is_kept(self, answer: Any) -> bool:
        return answer is True

    def _count_from(self, sent: float | None) -> None:
        assert sent is not None
        self._ends = sent + self._ttl * _TRUSTED

    def _renew(self, timeout: float, may_be_late: bool = False) -> None:
        call = _Call("/propose", _encode(self._renewal))
        is_kept = self._members.send(call, timeout, self.ended)
        with self._guard:
            if not is_kept:
                self._ends = 0
            elif self.held or may_be_late:
                self._count_from(call.sent)

    def _start(self, sent: float | None) -> bool:
        """Returns whether enough is left to hand it to the program."""
        self._count_from(sent)
        if self.left < self._ttl / 3:
            with contextlib.suppress(Error):
                self._renew(self._client.timeout, may_be_late=True)
        if self.left < self._ttl / 3:
            return False
        threading.Thread(target=self._keep, name="luaraft", daemon=True).start()
        return True

    def _rest(self, idle: float) -> None:
        """Waits, and notices if another client ends it meanwhile."""
        if not (self._question and self._members.watchers.acquire(False)):
            self.ended.wait(idle)
            return
        ends = monotonic() + idle
        try:
            answer = self._members.send(
                _Call("/query", _encode(self._question)),
                min(self._ttl / 6, self._client.timeout), self.ended, idle)
        finally:
            self._members.watchers.release()
        if not self._is_kept(answer):
            self._ends = 0
        else:  # a user's own question may not wait
            self.ended.wait(min(_PAUSE, ends - monotonic()))

    def _keep(self) -> None:
        while self.held:
            idle = self.left - self._ttl * 2 / 3
            try:
                if idle > 0:
                    self._rest(min(idle, _POLL))
                else:
                    self._renew(min(self.left, self._client.timeout))
            except Error:
                self.ended.wait(min(_PAUSE, self.left))
        self.ended.set()


class Lock(Hold):
    """Its 'token' is higher than that of every earlier holder."""

    def __init__(self, client: Client, ttl: float, name: str,
                 token: int) -> None:
        super().__init__(client, ttl)
        self.name, self.token = name, token
        self._renewal = ["renew", name, token, _micros(ttl)]
        self._release = ["release", name, token]
        self._question = ["holder", name, token]

    def _is_kept(self, answer: Any) -> bool:
        return not isinstance(answer, dict) or answer.get("token") == self.token


class Lease(Hold):
    """Its keys end with it."""

    def __init__(self, client: Client, ttl: float, id: str) -> None:
        super().__init__(client, ttl)
        self.id = id
        self._renewal, self._release = ["lease.renew", id], ["lease.revoke", id]
        self._question = ["lease.lives", id]

    def set(self, key: str, value: Any) -> int:
        """Sets a key of this lease, and returns the new revision."""
        try:
            return int(self._client.propose(
                ["set", key, value, {"lease": self.id}]))
        except Refused as refusal:
            if refusal.code == "lease_ended":
                self._members.cancel(self.ended)
            raise


class Job(Hold):
    """A with block finishes it, or gives it back after an exception."""

    def __init__(self, client: Client, ttl: float, job: dict[str, Any]) -> None:
        super().__init__(client, ttl)
        self.id: int = job["id"]
        self.value: Any = job.get("value")
        self.attempt: int = job["attempt"]
        self._receipt = job.get("receipt", self.id)  # an earlier library's id
        self._renewal = ["extend", self._receipt, self.attempt, _micros(ttl)]
        self._release = ["extend", self._receipt, self.attempt, 0]

    def done(self) -> bool:
        """Deletes the job, and returns whether it still existed."""
        self._end()
        call = _Call("/propose", _encode(["done", self._receipt]),
                     uuid.uuid4().hex)
        return bool(self._members.send(call, self._client.timeout, Event()))

    def __exit__(self, kind: object, *_: object) -> None:
        if self._is_released:
            return
        if kind is None:
            self.done()
        else:
            self.release()


class Watch:
    """Iterates over {position, index, value} of each event, for one thread.

    A watch that starts after 'position' gets the events that are still to come.
    """

    def __init__(self, client: Client, topic: str, position: str,
                 prefix: str | None,
                 on_contact: Callable[[bool], object] | None) -> None:
        self.position = position
        self._client, self._topic, self._prefix = client, topic, prefix
        self._on_contact, self._has_contact = on_contact, True
        self._events: collections.deque[dict[str, Any]] = collections.deque()
        self._stop = client._members.new_stop()

    def close(self) -> None:
        """Ends the iteration, also from another thread."""
        self._client._members.cancel(self._stop)

    def __iter__(self) -> Watch:
        return self

    def __next__(self) -> dict[str, Any]:
        while not self._stop.is_set():
            if self._events:
                self.position = self._events[0]["position"]
                return self._events.popleft()
            self._fetch()
        raise StopIteration

    def _fetch(self) -> None:
        question = ["events", self._topic, self.position, self._prefix]
        try:
            answer = self._client._members.send(
                _Call("/query", _encode(question), read="follower"),
                self._client.timeout, self._stop,
                _POLL if self._has_contact else 0)
        except Failed as error:
            if self._stop.is_set():
                return
            if error.code not in _PASSING:
                raise
            self._note_contact(False)
            return
        self._note_contact(True)
        self._events.extend(answer["events"])
        if not self._events:
            self.position = answer["position"]

    def _note_contact(self, has_contact: bool) -> None:
        had_contact, self._has_contact = self._has_contact, has_contact
        if self._on_contact and has_contact != had_contact:
            self._on_contact(has_contact)


# ---- the client ------------------------------------------------------------

class Client:
    """'addresses' are HOST:PORT, in a list or with commas. 'tls' is a folder
    of certificates, or a client's .crt in it. They default to LUARAFT_TO and
    LUARAFT_TLS. A call takes its wait and 'timeout', of which a member that
    does not answer gets a third."""

    def __init__(self, addresses: str | Iterable[str] | None = None, *,
                 tls: str | os.PathLike[str] | None = None,
                 timeout: float = 10) -> None:
        if addresses is None:
            addresses = os.environ.get("LUARAFT_TO", "")
        if isinstance(addresses, str):
            addresses = addresses.split(",")
        listed = [address.strip() for address in addresses]
        for address in listed or [""]:
            if not re.fullmatch(r"([\w.-]+|\[[\w:.]+\]):\d+", address):
                raise ValueError("expected HOST:PORT as an argument or in"
                                 f" LUARAFT_TO, got {address!r}")
        if not 0 < timeout <= _TIMEOUT_MAX:
            raise ValueError(f"timeout: expected up to 300 s, got {timeout}")
        if tls is None:
            tls = os.environ.get("LUARAFT_TLS")
        path = None
        if tls:
            path = Path(tls).absolute()
            _read_tls(path)
        self.timeout, self._members = timeout, _Members(listed, path)
        self._in_line: list[int] = []  # the threads that close waits for

    def close(self) -> None:
        """Ends all calls and watches. Locks, leases and jobs are no longer
        held; they expire unless their holders give them back."""
        members = self._members
        with members.guard:
            members.cancel(*members.stops)
            while members.idle:
                members.idle.pop()[2].close()
            # A handler of a signal may have interrupted this thread's own wait.
            own = {threading.get_ident()}
            members.guard.wait_for(lambda: own.issuperset(self._in_line),
                                   2 * _FAREWELL)

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def propose(self, command: Any, *, wait: float | None = None,
                key: str | None = None) -> Any:
        """Applies a command once, and returns its result. With 'wait', a
        service's command waits until it is ready. 'key' is the idempotency
        key, by default a new one."""
        if key is not None and not re.fullmatch(
                rb"[^\x00-\x1f\x7f]{1,255}", key.encode()):
            raise ValueError(f"key: expected 1 to 255 bytes of text: {key!r}")
        used = key or uuid.uuid4().hex
        try:
            if wait is not None:
                return self._wait_in_line(command, wait, used)[0]
            return self._members.send(_Call("/propose", _encode(command), used),
                                      self.timeout, self._members.closed)
        except OutcomeUnknown as error:
            error.key = used
            raise
        except Failed as error:
            if key is None or error.code not in (*_PASSING, "cancelled",
                                                 "denied"):
                raise
            # An earlier call with this key may have been applied.
            raise OutcomeUnknown(*error.args)._with_key(key) from None

    def query(self, question: Any, *, wait: float = 0, read: str = "linear",
              max_age: float | None = None) -> Any:
        """Returns the answer. With 'wait', a question may wait for a change."""
        call = _Call("/query", _encode(question), read=read)
        if max_age is not None:
            call.parameters["max_age"] = _duration(max_age)
        ends = monotonic() + wait
        while True:
            began = monotonic()
            try:
                answer = self._members.send(
                    call, self.timeout, self._members.closed,
                    min(ends - began, _POLL) if ends > began else 0)
                # An answer at the end of a poll may be that nothing happened.
                if monotonic() >= ends or monotonic() - began < 0.9 * _POLL:
                    return answer
            except Failed as error:
                if monotonic() >= ends or error.code not in _PASSING:
                    raise

    def lock(self, name: str, *, ttl: float = 10, wait: float = math.inf,
             owner: str | None = None, count: int = 1) -> Lock:
        """Waits for a lock, which 'count' clients may hold at once."""
        if owner is None:
            owner = f"{socket.gethostname()}:{os.getpid()}"
        command = ["acquire", name, owner, _micros(ttl)]
        if count != 1:
            command = ["acquire_slot", *command[1:], count]
        return self._obtain(command, wait,
                            lambda token: Lock(self, ttl, name, token))

    def lease(self, *, ttl: float = 10) -> Lease:
        """Returns a new lease of the store."""
        return self._obtain(["lease.grant", _micros(ttl)], 0,
                            lambda id: Lease(self, ttl, id))

    def take(self, queue: str, *, ttl: float = 30,
             wait: float = math.inf) -> Job:
        """Waits for the oldest free job of a queue."""
        return self._obtain(["take", queue, _micros(ttl)], wait,
                            lambda job: Job(self, ttl, job))

    def watch(self, topic: str, *, after: str | None = None,
              prefix: str | None = None,
              on_contact: Callable[[bool], object] | None = None) -> Watch:
        """Follows the events after a position, or from now on. It outlasts an
        outage, and calls on_contact(False) and on_contact(True) around it."""
        if after is None:
            after = self.query(["events", topic])["position"]
        return Watch(self, topic, after, prefix, on_contact)

    def _obtain(self, command: list[Any], wait: float,
                make: Callable[[Any], _H]) -> _H:
        ends = monotonic() + wait
        for _ in range(_LATE_MAX):
            result, sent = self._wait_in_line(command, ends - monotonic(),
                                              uuid.uuid4().hex, make)
            hold, is_fresh = make(result), False
            try:
                is_fresh = hold._start(sent)
            finally:
                if not is_fresh:
                    hold.release()
            if is_fresh:
                return hold
        raise Failed("timeout", "the cluster answers too slowly for this ttl")

    def _wait_in_line(self, command: Any, wait: float, key: str,
                      make: Callable[[Any], Hold] | None = None,
                      ) -> tuple[Any, float | None]:
        """Returns the result, and when its attempt was sent; for the steps see
        docs/services.md. A call that is repeated with its key makes the same
        attempts, and gets their first answers."""
        ends, text = monotonic() + wait, _encode(command)
        stem = hashlib.sha256(key.encode()).hexdigest()
        ticket, call = None, None
        with self._members.guard:
            self._in_line.append(threading.get_ident())
        try:
            for attempt in itertools.count(2):
                call = _Call("/propose", b'["line.try",%s,%s]'
                             % (text, _encode(ticket)), key)
                answer = self._try(call, ends, may_run_twice=make is not None)
                if "ticket" not in answer:
                    break
                ticket, key = answer["ticket"], f"{stem}-{attempt}"
                call.sent = None
                while not self.query(["line.turn", ticket],
                                     wait=ends - monotonic()):
                    if monotonic() >= ends:
                        raise Refused("not_ready", "the wait has ended")
            assert call
            return answer.get("result"), call.sent
        except BaseException:
            self._leave(call, ticket, make)
            raise
        finally:
            with self._members.guard:
                self._in_line.remove(threading.get_ident())
                self._members.guard.notify_all()

    def _try(self, call: _Call, ends: float,
             may_run_twice: bool) -> dict[str, Any]:
        while True:
            try:
                # An empty table of Lua arrives as a list.
                return dict(self._members.send(call, self.timeout,
                                               self._members.closed))
            except (Failed, OutcomeUnknown) as error:
                if monotonic() >= ends or error.code not in _PASSING:
                    raise
                if call.sent is not None and not may_run_twice:
                    raise

    def _leave(self, call: _Call | None, ticket: str | None,
               make: Callable[[Any], Hold] | None) -> None:
        """An attempt without an answer may have got a ticket, or the lock."""
        if call and call.sent is not None:
            with contextlib.suppress(Error):
                answer = dict(self._members.send(call, _FAREWELL, Event()))
                ticket = answer.get("ticket")
                if make and "result" in answer:
                    make(answer["result"]).release()
        if ticket:
            self._members.tell(["line.leave", ticket])
