# SPDX-License-Identifier: MIT
"""The client for asyncio."""

from __future__ import annotations

import math
import os
from collections.abc import Coroutine
from typing import Any, Callable, Generic, Iterable, TypeVar

from .awaiting import _run
from .batches import _Queue
from .executor import _Threads
from ..client import Client, Hold, Job, Lease, Lock
from ..constants import _S, _T
from ..errors import Refused, _has_met_index
from ..keys import _GivenKey
from ..streams import Watch, _Stream
from ..threads import Cancel
from ..values import _Copy, _encode

_A = TypeVar("_A", bound="AsyncHold")


class AsyncHold:
    """A Hold for asyncio. It is renewed even while the loop is blocked."""

    _hold: Hold

    @property
    def left(self) -> float:
        return self._hold.left

    @property
    def held(self) -> bool:
        return self._hold.held

    async def wait_ended(self) -> None:
        """Returns when it is lost or given back."""
        while self.held:
            await _run(lambda cancel: Cancel(cancel, self._hold.ended).wait(
                self.left))

    async def release(self) -> bool:
        return await _run(lambda _: self._hold.release())

    async def __aenter__(self: _A) -> _A:
        self._hold.__enter__()
        return self

    async def __aexit__(self, kind: object, *_: object) -> None:
        await _run(lambda _: self._hold.__exit__(kind))


class AsyncLock(AsyncHold):
    def __init__(self, lock: Lock) -> None:
        self._hold, self.name, self.token = lock, lock.name, lock.token


class AsyncLease(AsyncHold):
    _hold: Lease

    def __init__(self, lease: Lease, threads: _Threads) -> None:
        self._hold, self.id, self._threads = lease, lease.id, threads

    async def set(self, key: str, value: Any) -> int:
        value = _Copy(value)
        return await self._threads.run(
            0, lambda cancel: self._hold.set(key, value, cancel=cancel))


class AsyncJob(AsyncHold):
    _hold: Job

    def __init__(self, job: Job) -> None:
        self._hold, self.id = job, job.id
        self.value, self.attempt = job.value, job.attempt

    async def release(self, delay: float = 0) -> bool:
        return await _run(lambda _: self._hold.release(delay))

    async def done(self) -> bool:
        return await _run(lambda _: self._hold.done())


class _AsyncStream(Generic[_T]):
    def __init__(self, stream: _Stream[_T]) -> None:
        self._stream = stream

    def close(self) -> None:
        self._stream.close()

    def __aiter__(self: _S) -> _S:
        return self

    async def __anext__(self) -> _T:
        stream = self._stream
        while not stream._stop.is_set():
            if stream._items:
                return stream._pop()
            answers = stream._answers
            answer: Any = await _run(
                lambda cancel: stream._fetch(Cancel(cancel, stream._stop)))
            result = stream._accept(answer, answers)
            if isinstance(result, Coroutine):
                await result
        raise StopAsyncIteration


class AsyncWatch(_AsyncStream[dict[str, Any]]):
    """A Watch for asyncio. A cancellation loses no event."""

    _stream: Watch

    @property
    def position(self) -> str:
        return self._stream.position


class AsyncFollow(_AsyncStream[_T]):
    """A Follow for asyncio. A cancellation loses no change."""


class AsyncClient:
    """A Client for asyncio. Cancelling a task cancels its call. Concurrent
    calls share requests, unless 'batch' is false."""

    def __init__(self, addresses: str | Iterable[str] | None = None, *,
                 tls: str | os.PathLike[str] | None = None,
                 timeout: float = 10, batch: bool = True) -> None:
        self._client = Client(addresses, tls=tls, timeout=timeout)
        self._threads = _Threads(timeout, self._client._members)
        self._run, self._may_join = self._threads.run, batch

    def _batch_queue(self, kind: str) -> _Queue:
        import asyncio

        loop, queues = asyncio.get_running_loop(), self._threads.queues
        if (loop, kind) not in queues:
            for name in list(queues):
                if name[0].is_closed():
                    queues.pop(name, None)
            queues[loop, kind] = _Queue(self._client, self._threads.senders,
                                        loop, kind)
        return queues[loop, kind]

    async def close(self) -> None:
        self._threads.starter.close()
        self._threads.senders.close()
        await _run(lambda _: self._client.close())

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def propose(self, command: Any, *, wait: float | None = None,
                      key: str | None = None) -> Any:
        command, waits = _Copy(command), wait
        if key and _GivenKey(self._client._members, key).first_ticket:
            waits = self._client.timeout  # its earlier call has waited
        if self._may_join and waits is None:
            try:
                queue = self._batch_queue("write")
                return await queue.propose(_encode(command), key)
            except Refused as error:
                if not _has_met_index(error):
                    raise
            waits = self._client.timeout
        return await self._run(waits, lambda cancel: self._client.propose(
            command, wait=wait, key=key, cancel=cancel), key=key)

    async def query(self, question: Any, *, wait: float = 0,
                    read: str = "linear", max_age: float | None = None) -> Any:
        question = _Copy(question)
        if self._may_join and not wait and max_age is None:
            try:
                queue = self._batch_queue(read)
                return await queue.query(_encode(question), read)
            except Refused as error:
                if not _has_met_index(error):
                    raise
        return await self._run(wait, lambda cancel: self._client.query(
            question, wait=wait, read=read, max_age=max_age, cancel=cancel),
            kind=read)

    async def lock(self, name: str, *, ttl: float = 10, wait: float = math.inf,
                   owner: str | None = None, count: int = 1) -> AsyncLock:
        return AsyncLock(await self._run(wait, lambda cancel: self._client.lock(
            name, ttl=ttl, wait=wait, owner=owner, count=count, cancel=cancel)))

    async def lease(self, *, ttl: float = 10) -> AsyncLease:
        return AsyncLease(await self._run(0, lambda cancel: self._client.lease(
            ttl=ttl, cancel=cancel)), self._threads)

    async def take(self, queue: str, *, ttl: float = 30,
                   wait: float = math.inf) -> AsyncJob:
        return AsyncJob(await self._run(wait, lambda cancel: self._client.take(
            queue, ttl=ttl, wait=wait, cancel=cancel)))

    async def watch(self, topic: str, *, after: str | None = None,
                    prefix: str | None = None,
                    on_contact: Callable[[bool], object] | None = None,
                    ) -> AsyncWatch:
        if after is None:
            after = (await self.query(["events", topic]))["position"]
        return AsyncWatch(Watch(self._client, topic, after, prefix, on_contact))

    def follow(self, question: Any, *,
               on_contact: Callable[[bool], object] | None = None,
               ) -> AsyncFollow[Any]:
        return AsyncFollow(self._client.follow(question, on_contact=on_contact))
