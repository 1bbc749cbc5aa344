# SPDX-License-Identifier: MIT
"""Lets a task await a blocking call."""

from __future__ import annotations

import contextlib
from concurrent.futures import Future
from typing import Any, Callable

from ..client import Hold
from ..constants import _FAREWELL, _T
from ..threads import Cancel, _spawn


async def _run(work: Callable[[Cancel], _T],
               submit: Callable[[Any], Future[Any]] = _spawn) -> _T:
    """Awaits a blocking call, and passes a cancellation on to it."""
    import asyncio  # other programs need not load it

    def give_back(_: object) -> None:
        result = None if future.exception() else future.result()
        if isinstance(result, Hold):
            _spawn(result.release).add_done_callback(settled.set_result)
        else:
            settled.set_result(None)

    def in_loop() -> None:
        if not done.done():
            done.set_result(None)

    def wake(_: object) -> None:
        if not done.done():  # wrap_future would also wake the loop to cancel
            with contextlib.suppress(RuntimeError):  # the loop is closed
                loop.call_soon_threadsafe(in_loop)

    cancel, loop = Cancel(), asyncio.get_running_loop()
    done = loop.create_future()
    future: Future[_T] = submit(lambda: work(cancel))
    future.add_done_callback(wake)
    try:
        await done
        return future.result()
    except asyncio.CancelledError:
        if not future.cancel():
            cancel.set()
            # The process may end next. A second cancellation ends only this
            # wait, and not the giving back.
            settled: Future[object] = Future()
            future.add_done_callback(give_back)
            await asyncio.wait([asyncio.wrap_future(settled)],
                               timeout=2 * _FAREWELL)
        raise
