# SPDX-License-Identifier: MIT
"""Idempotency keys."""

from __future__ import annotations

import contextlib
import hashlib
import os
import re
import time

from .calls import _Call
from .clock import monotonic
from .key_ages import _KeyAge, _own_ages, _series_ages
from .errors import Error, Failed, OutcomeUnknown, Refused
from .members import _Members

_SERIES_IDLE = 6 * 10**6  # a minute, in the units of a series
# An earlier call with the same command and key would have met these errors too.
_LASTING = {"apply_failed", "conflict", "invalid", "malformed",
            "not_representable", "too_large", "unsupported"}
_APPLIED = {"apply_failed", "result_lost"}
_EARLIER = "; an earlier call with this key may have been applied"
# The number of such a key is the time at which it was made.
_TIMED_KEY = re.compile(r"luaraft-series-[0-9a-f]{32}\.([1-9][0-9]{14})(\.|$)")


def _series_clock() -> int:
    return int(time.time() * 1e5 % 9e14)  # a number has at most 15 digits


class _Series:
    """Makes the attempts of one command, in a with block. At the cluster, each
    key of a series replaces the one before. So a series goes on to another
    command only if nobody can need its latest key.

    Clones of a process image share its idle series. So numbers follow the
    clock, which keeps their keys apart, and an old series is dropped."""

    idle: list[tuple[int, str, int]] = []  # process, stem, latest number
    first_ticket: str | None = None

    def __init__(self, members: _Members) -> None:
        self.members, self.pid = members, 0
        self.latest: _Call | None = None
        with contextlib.suppress(IndexError):
            self.pid, self.stem, self.number = self.idle.pop()
        if (self.pid != os.getpid()
                or abs(_series_clock() - self.number) > _SERIES_IDLE):
            self.pid, self.number = os.getpid(), 0
            self.stem = "luaraft-series-" + os.urandom(16).hex()

    def attempt(self, body: bytes, ticket: str | None = None) -> _Call:
        self.number = max(self.number + 1, _series_clock())
        key = f"{self.stem}.{self.number}"
        if ticket:
            key += f".{ticket}"
        self.latest = _Call("/propose", body, key)
        return self.latest

    def __enter__(self) -> _Series:
        return self

    def __exit__(self, _kind: object, error: object, _trace: object) -> None:
        if error is None or (isinstance(error, (Refused, Failed))
                             and error.code != "cancelled"):
            if self.latest:
                self.members.forget(self.latest)
            self.idle.append((self.pid, self.stem, self.number))
        elif isinstance(error, OutcomeUnknown) and self.latest:
            _series_ages.note((*self.members.addresses, error.key),
                              _KeyAge(self.latest.sent or monotonic(), 1))


if hasattr(os, "register_at_fork"):  # a child may get a dead ancestor's id
    os.register_at_fork(after_in_child=_Series.idle.clear)


class _GivenKey:
    """Makes the same attempts whenever a command is repeated with its key, so
    they get their first answers. The key of a series says where to begin. So
    does an attempt in doubt, since the keys before it may have expired."""

    def __init__(self, members: _Members, key: str) -> None:
        if not re.fullmatch(rb"[^\x00-\x1f\x7f]{1,255}", key.encode()):
            raise ValueError(f"key: expected 1 to 255 bytes of text: {key!r}")
        found = re.fullmatch(r"luaraft-series-[0-9a-f]{32}\.[0-9]+\.(.+)", key)
        self.first_ticket = found[1] if found else None
        self.key, self.number = key, 0
        self.latest: _Call | None = None
        self.ticket: str | None = None  # in the latest attempt
        timed = _TIMED_KEY.match(key)
        self.name = (*members.addresses, key)
        self.ages = _series_ages if timed else _own_ages
        self.key_age = self.ages.by_name.get(self.name)
        if timed and not self.key_age:  # another process may have made the key
            age = max(0, _series_clock() - int(timed[1])) / 1e5
            self.key_age = _KeyAge(monotonic() - age, 1)
        if self.key_age and self.key_age.ticket:
            self.first_ticket = self.key_age.ticket

    def attempt(self, body: bytes, ticket: str | None = None) -> _Call:
        if self.key_age and ticket and self.number == 0:
            self.number = self.key_age.attempt - 1
        self.ticket = ticket
        if self.key_age and self.key_age.attempt <= self.number:
            self.key_age = None  # that attempt has only got a ticket
            self.ages.forget(self.name)
        key, self.number = self.key, self.number + 1
        if self.number > 1:
            key = f"{hashlib.sha256(key.encode()).hexdigest()}-{self.number}"
        self.latest = _Call("/propose", body, key)
        if self.key_age:
            self.latest.doubted_at = self.key_age.since
        return self.latest

    def __enter__(self) -> _GivenKey:
        return self

    def __exit__(self, _kind: object, error: object, _trace: object) -> None:
        if (error is None or isinstance(error, Refused)
                or isinstance(error, Error) and error.code in _APPLIED):
            self.ages.forget(self.name)
        elif self.latest and self.latest.sent is not None:
            since = self.key_age.since if self.key_age else self.latest.sent
            self.ages.note(self.name, _KeyAge(since, self.number, self.ticket))
        if isinstance(error, OutcomeUnknown):
            error.key = self.key
        elif isinstance(error, Failed) and (
                error.code not in _LASTING
                # An earlier call had no age, so only this one may be malformed.
                or error.code == "malformed" and self.latest
                and self.latest.doubted_at is not None):
            raise _in_doubt(error, self.key) from None


def _in_doubt(error: Error, key: str) -> OutcomeUnknown:
    """For a call with the caller's own key that has itself applied nothing."""
    text = error.message + _EARLIER
    return OutcomeUnknown(error.code, text, error.detail)._with_key(key)


def _keys(members: _Members, key: str | None) -> _Series | _GivenKey:
    return _Series(members) if key is None else _GivenKey(members, key)
