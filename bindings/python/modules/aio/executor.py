# SPDX-License-Identifier: MIT
"""Runs blocking calls on threads, for asyncio."""

from __future__ import annotations

import contextlib
import functools
import math
import threading
from concurrent.futures import Future
from typing import Any, Callable

from .awaiting import _run
from .batches import _Queue
from ..clock import monotonic
from ..constants import _HEADROOM, _JOINED_MAX, _PASSING, _T
from ..errors import Error, Failed, OutcomeUnknown
from ..keys import _in_doubt
from ..members import _Members
from ..threads import Cancel, _Workers, _guard, _inherited, _settle, _spawn
from ..window import _Turns, _Window

_POOL_MAX = 32  # like calls of an AsyncClient at once, of those not waiting


class _Executor:
    """Gives threads to the calls of one kind, as far as the window has room."""

    def __init__(self, workers: _Workers, window: _Window) -> None:
        self.workers, self.window = workers, window
        self.mutex, self.serving = threading.Lock(), 0
        self.turns: _Turns[tuple[Future[Any], Callable[[], Any]]] = _Turns()

    def submit(self, work: Callable[[], _T]) -> Future[_T]:
        future: Future[_T] = Future()
        future.add_done_callback(functools.partial(self.forget, work))
        with self.mutex:
            if self.maybe_add() and not self.turns.waiting:
                self.turns.excess = math.nan
            self.turns.waiting[future, work] = monotonic()
            self.turns.excess += 1
        return future

    def maybe_add(self) -> bool:
        if self.serving >= self.window.places(_POOL_MAX):
            return False
        self.workers.submit(self.serve)
        self.serving += 1
        return True

    def forget(self, work: Callable[[], Any], future: Future[Any]) -> None:
        with self.mutex:
            since = self.turns.waiting.pop((future, work), None)
        if since is not None:
            self.window.turns.on_ended(since, True)

    def serve(self) -> None:
        while True:
            with self.mutex:
                places = self.window.places(_POOL_MAX)
                if not self.turns.waiting or self.serving > places:
                    self.serving -= 1
                    return
                future, work = self.turns.pop(places)
                if self.turns.waiting:
                    with contextlib.suppress(RuntimeError):  # no more threads
                        self.maybe_add()
            if future.set_running_or_notify_cancel():
                _settle(future, work)


class _Threads:
    """Runs the calls of an AsyncClient."""

    def __init__(self, timeout: float, members: _Members) -> None:
        self.timeout, self.members = timeout, members
        # By kind of call: the time of the latest outcome, and its failure.
        self.latest: dict[str, tuple[float, Error | None]] = {}
        self.after_fork()
        with _guard:
            _inherited.add(self)

    def __reduce__(self) -> tuple[Any, ...]:
        return _Threads, (self.timeout, self.members)

    def after_fork(self) -> None:
        self.starter = _Workers(1)
        # Commands and four kinds of read never wait for each other's threads.
        self.senders = _Workers(5 * _JOINED_MAX)
        self.queues: dict[tuple[Any, str], _Queue] = {}  # by loop and kind
        self.executors: dict[str, _Executor] = {}  # by kind

    def executor(self, kind: str) -> _Executor:
        if kind not in self.executors:
            window = self.members.windows[kind]
            self.executors.setdefault(kind, _Executor(self.senders, window))
        return self.executors[kind]

    async def run(self, wait: float | None, work: Callable[[Cancel], _T],
                  kind: str = "write", key: str | None = None) -> _T:
        """If a call fails, and none of its kind has succeeded meanwhile, the
        overdue calls behind it fail too. So an outage ends a whole burst."""
        def in_pool(cancel: Cancel) -> _T:
            at, failure = before = self.latest.setdefault(kind, (0, None))
            began = monotonic()
            if failure and queued < min(at, began - self.timeout):
                if key:
                    raise _in_doubt(failure, key)
                raise Failed(*failure.args)
            try:
                result = work(cancel)
            except (Failed, OutcomeUnknown) as error:
                if error.code in _PASSING and self.latest[kind] is before:
                    self.latest[kind] = monotonic(), Error(*error.args)
                raise
            finally:
                if monotonic() - queued > self.timeout / 3:
                    executor.turns.on_late()
                if not cancel.is_set():
                    executor.turns.excess -= _HEADROOM
            self.latest[kind] = monotonic(), None
            return result

        if wait:
            return await _run(work, lambda call: _spawn(call, self.starter))
        import asyncio

        executor, queued, is_cancelled = self.executor(kind), monotonic(), False
        try:
            return await _run(in_pool, executor.submit)
        except asyncio.CancelledError:
            is_cancelled = True
            raise
        finally:
            executor.turns.on_ended(queued, is_cancelled)
