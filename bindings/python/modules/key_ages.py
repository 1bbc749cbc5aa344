# SPDX-License-Identifier: MIT
"""Since when the commands of idempotency keys may have been applied."""

from __future__ import annotations

import typing
from collections import OrderedDict

from .threads import _guard

_KEY_AGES_MAX = 65536  # beyond it, the oldest is forgotten


class _KeyAge(typing.NamedTuple):
    since: float
    attempt: int  # of a command that waits, the latest that may have run
    ticket: str | None = None  # in that attempt


class _KeyAges:
    """A later call with such a key states its age, so that members do not
    apply the command again after the key has expired."""

    def __init__(self) -> None:
        self.by_name: OrderedDict[tuple[str, ...], _KeyAge] = OrderedDict()

    def note(self, name: tuple[str, ...], key_age: _KeyAge) -> None:
        with _guard:
            known = self.by_name.get(name, key_age)
            latest = key_age if key_age.attempt > known.attempt else known
            self.by_name[name] = latest._replace(
                since=min(known.since, key_age.since))
            if len(self.by_name) > _KEY_AGES_MAX:
                self.by_name.popitem(last=False)

    def forget(self, name: tuple[str, ...]) -> None:
        with _guard:
            self.by_name.pop(name, None)


# An overload leaves many keys of series in doubt. They evict no other key.
_series_ages, _own_ages = _KeyAges(), _KeyAges()
