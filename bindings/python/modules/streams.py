# SPDX-License-Identifier: MIT
"""Watches and followed queries."""

from __future__ import annotations

import collections
from typing import Any, Callable, Generic, Protocol

from .calls import _Call
from .constants import _PASSING, _PAUSE, _POLL, _S, _T
from .errors import Failed, Refused, _has_met_index
from .members import _Members
from .threads import Cancel, _guard
from .values import _encode

_POLL_MIN = 1.0  # the shortest such wait of a watch with on_contact


class _Caller(Protocol):
    """What a stream needs of its Client, whose timeout may change."""

    _members: _Members
    timeout: float


class _Stream(Generic[_T]):
    """Repeats a waiting query through outages, and iterates over the items."""

    def __init__(self, client: _Caller,
                 on_contact: Callable[[bool], object] | None) -> None:
        self._client = client
        self._on_contact, self._has_contact = on_contact, True
        self._items: collections.deque[_T] = collections.deque()
        self._answers = 0  # how many were accepted
        self._stop = Cancel(client._members.closed)

    def close(self) -> None:
        """Ends the iteration, also from another thread."""
        self._stop.set()

    def __iter__(self: _S) -> _S:
        return self

    def __next__(self) -> _T:
        while not self._stop.is_set():
            with _guard:
                if self._items:
                    return self._pop()
                answers = self._answers
            self._accept(self._fetch(self._stop), answers)
        raise StopIteration

    def _next_call(self) -> _Call:
        raise NotImplementedError

    def _advance(self, answer: Any) -> None:
        raise NotImplementedError

    def _pop(self) -> _T:
        return self._items.popleft()

    def _fetch(self, stop: Cancel) -> Any:
        """Returns None in an outage. It changes nothing, so that its answer
        may be dropped."""
        call, timeout, wait = self._next_call(), self._client.timeout, _POLL
        if not self._has_contact:
            wait = 0
        elif self._on_contact:
            call.reports_outage = True
            # A request to a silent member fails only after its wait.
            wait = max(_POLL_MIN, min(timeout, _POLL))
        while True:
            try:
                return self._client._members.send(call, timeout, stop, wait)
            except Failed as error:
                if stop.is_set() or error.code in _PASSING:
                    return None
                raise
            except Refused as error:
                if not _has_met_index(error):
                    raise
            stop.wait(_PAUSE)

    def _accept(self, answer: Any, answers: int) -> object:
        """'answers' is their count before the fetch. If another reader has
        accepted one since, this answer would repeat its items, and is dropped.
        Returns the result of on_contact, if it calls that."""
        if self._stop.is_set():
            return None
        result = None
        had_contact, self._has_contact = self._has_contact, answer is not None
        if self._on_contact and self._has_contact != had_contact:
            result = self._on_contact(self._has_contact)
        with _guard:
            if answer is not None and answers == self._answers:
                self._answers += 1
                self._advance(answer)
        return result


class Watch(_Stream[dict[str, Any]]):
    """Iterates over {position, index, value} of each event.

    A watch that starts after 'position' gets the events that are still to come.
    """

    def __init__(self, client: _Caller, topic: str, position: str,
                 prefix: str | None,
                 on_contact: Callable[[bool], object] | None) -> None:
        super().__init__(client, on_contact)
        self.position, self._topic, self._prefix = position, topic, prefix
        # Leads from the last event of an answer past the skipped events that
        # follow it. The topic may drop those before the next query.
        self._ahead: dict[str, str] = {}

    def _pop(self) -> dict[str, Any]:
        self.position = self._items[0]["position"]
        return self._items.popleft()

    def _next_call(self) -> _Call:
        after = self._ahead.get(self.position, self.position)
        query = ["events", self._topic, after, self._prefix]
        return _Call("/query", _encode(query), read="follower")

    def _advance(self, answer: Any) -> None:
        self._items.extend(answer["events"])
        if self._items:
            self._ahead = {self._items[-1]["position"]: answer["position"]}
        else:
            self.position = answer["position"]


class Follow(_Stream[_T]):
    """Iterates over the changing answer to a query."""

    def __init__(self, client: _Caller, question: Any,
                 on_contact: Callable[[bool], object] | None) -> None:
        super().__init__(client, on_contact)
        self._body, self._cursor = _encode(question), ""

    def _next_call(self) -> _Call:
        return _Call("/query", self._body, read="follower", follow=self._cursor)

    def _advance(self, answer: Any) -> None:
        if answer["changed"]:
            self._items.append(answer.get("answer"))
        self._cursor = answer["cursor"]
