# SPDX-License-Identifier: MIT
"""Limits the connections of threads that wait."""

from __future__ import annotations

import contextlib
import threading
import time
from typing import Iterator

from .clock import monotonic
from .constants import _FAREWELL, _SPARE_MAX
from .threads import Cancel, _guard

_WAITING_MAX = 256  # waiters in lines that keep a connection
_TURN_PAUSE = 0.5  # the least between the queries of a further waiter
_TURN_RATE = 50  # the most queries per second of all further waiters


class _Waiters:
    """The threads of one process that wait in lines, or watch a hold."""

    def __init__(self) -> None:
        self.in_line: list[int] = []  # threads, in order of arrival
        self.naps: dict[int, Cancel] = {}  # by thread
        self.watchers = threading.Semaphore(_SPARE_MAX)

    @contextlib.contextmanager
    def enter(self) -> Iterator[None]:
        """Client.close waits for this block, which may have a line to leave."""
        self.in_line.append(threading.get_ident())
        try:
            yield
        finally:
            with _guard:
                self.in_line.remove(threading.get_ident())
                for thread in self.in_line[_WAITING_MAX - 1:_WAITING_MAX]:
                    if thread in self.naps:
                        self.naps[thread].set()

    def nap(self, stop: Cancel, most: float) -> bool:
        """If too many waiters came before this one, pauses it without a
        connection and returns True. The pause ends when it has moved up."""
        thread = threading.get_ident()
        with _guard:
            if thread not in self.in_line[_WAITING_MAX:]:
                return False
            nap = self.naps[thread] = Cancel(stop)
            further = len(self.in_line) - _WAITING_MAX
        nap.wait(min(most, max(_TURN_PAUSE, further / _TURN_RATE)))
        with _guard:
            self.naps.pop(thread, None)
        return True

    def wait_until_left(self) -> None:
        # A handler of a signal may have interrupted this thread's own wait.
        own, ends = {threading.get_ident()}, monotonic() + 2 * _FAREWELL
        while not own.issuperset(self.in_line) and monotonic() < ends:
            time.sleep(0.005)  # see Cancel on why this is no Condition
