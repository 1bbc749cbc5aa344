# SPDX-License-Identifier: MIT
"""Since when the commands of idempotency keys may have been applied."""

from __future__ import annotations

import typing
from collections import OrderedDict

from .threads import _guard

_DOUBTS_MAX = 65536  # beyond it, the oldest is forgotten


class _Doubt(typing.NamedTuple):
    since: float
    attempt: int  # of a command that waits, the latest that may have run
    ticket: str | None = None  # in that attempt


class _Doubts:
    """A later call with such a key states its age, so that members do not
    apply the command again after the key has expired."""

    def __init__(self) -> None:
        self.by_name: OrderedDict[tuple[str, ...], _Doubt] = OrderedDict()

    def note(self, name: tuple[str, ...], doubt: _Doubt) -> None:
        with _guard:
            known = self.by_name.get(name, doubt)
            latest = doubt if doubt.attempt > known.attempt else known
            self.by_name[name] = latest._replace(
                since=min(known.since, doubt.since))
            if len(self.by_name) > _DOUBTS_MAX:
                self.by_name.popitem(last=False)

    def forget(self, name: tuple[str, ...]) -> None:
        with _guard:
            self.by_name.pop(name, None)


# An overload leaves many keys of series in doubt. They evict no other key.
_series_doubts, _own_doubts = _Doubts(), _Doubts()
