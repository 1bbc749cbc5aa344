# SPDX-License-Identifier: MIT
"""A response of HTTP/1.1."""

from __future__ import annotations

import contextlib
import json
import re
from typing import Callable

_HEAD_MAX = 2**20  # bytes of a response's headers


class _Response:
    """Reads a response of HTTP/1.1. http.client needs more time for that than
    all the rest of a call. 'receive' returns further bytes, or none at the end.
    """

    def __init__(self, receive: Callable[[], bytes], start: bytes) -> None:
        self.receive, self.rest, self.status = receive, bytearray(start), 100
        while self.status < 200:
            first, *lines = self.take_until(rb"\n\r?\n").split("\n")
            if not (found := re.match(r"HTTP/1\.(\d) +(\d{3})", first)):
                raise OSError(f"expected a member, got {first[:40]!r}")
            self.status, is_old = int(found[2]), found[1] == "0"
        fields = (line.partition(":") for line in lines)
        self.headers = {name.lower(): text.strip() for name, _, text in fields}
        wish = self.headers.get("connection", "").lower()
        self.will_close = "close" in wish or is_old and "keep-alive" not in wish
        self.body = self.take_body()

    def queued(self) -> float | None:
        """Returns how long the call has waited in the member's queue."""
        text = self.headers.get("luaraft-queued", "")
        return int(text) / 1000 if text.isdecimal() else None

    def is_unserved(self) -> bool:
        """Whether an overloaded member has failed it, or a part of a batch."""
        if "luaraft-overloaded" not in self.headers:
            return False
        with contextlib.suppress(ValueError, TypeError, KeyError):
            return self.status >= 503 or any(
                part["status"] >= 503 for part in json.loads(self.body))
        return False

    def take_body(self) -> bytearray:
        if self.headers.get("transfer-encoding", "").lower() == "chunked":
            body = bytearray()
            while size := int(self.take_until(b"\n").split(";")[0], 16):
                body += self.take(size)
                self.take_until(b"\n")
            while self.take_until(b"\n").strip():  # trailers
                pass
            return body
        if "content-length" in self.headers:
            return self.take(int(self.headers["content-length"]))
        self.will_close = True
        while self.status not in (204, 304) and (more := self.receive()):
            self.rest += more
        return self.rest

    def fill(self) -> None:
        if not (more := self.receive()):
            raise ConnectionResetError("the connection has closed")
        self.rest += more

    def take(self, size: int) -> bytearray:
        while len(self.rest) < size:
            self.fill()
        taken = self.rest[:size]
        del self.rest[:size]
        return taken

    def take_until(self, pattern: bytes) -> str:
        while not (self.rest and (found := re.search(pattern, self.rest))):
            if len(self.rest) > _HEAD_MAX:
                raise OSError("expected a member, got endless headers")
            self.fill()
        return self.take(found.end()).decode("latin-1")
