# SPDX-License-Identifier: MIT
"""Converts values to and from JSON."""

from __future__ import annotations

import json
import math
import re
from typing import Any


def _looks_special(value: dict[Any, Any]) -> bool:
    """Whether JSON uses such a map for bytes or for a number."""
    if len(value) != 1:
        return False
    item = value.get("$bytes", value.get("$number"))
    if isinstance(item, (bytes, bytearray)):
        item = item.decode("latin-1")
    if not isinstance(item, str):
        return False
    if "$number" in value:
        return item in ("nan", "inf", "-inf")
    return bool(re.fullmatch("(?:[0-9a-fA-F]{2})*", item))


def _special(value: dict[str, Any]) -> Any:
    """Returns what a map of a response stands for. One that only looks special
    has come with its string as bytes."""
    if not _looks_special(value):
        return value
    [(key, item)] = value.items()
    if isinstance(item, bytes):
        return {key: item.decode()}
    return bytes.fromhex(item) if key == "$bytes" else float(item)


class _Copy:
    """Stands for a value as it is now, since its caller may reuse it."""

    __slots__ = ("plain",)

    def __init__(self, value: Any) -> None:
        self.plain = _plain(value)


def _plain(value: Any) -> Any:
    if isinstance(value, (str, int)):
        return value
    if isinstance(value, (bytes, bytearray)):
        return {"$bytes": value.hex()}
    if isinstance(value, float) and not math.isfinite(value):
        return {"$number": str(float(value))}
    if isinstance(value, (list, tuple)):
        return [_plain(item) for item in value]
    if isinstance(value, dict):
        if _looks_special(value):
            raise ValueError(f"{value} would not arrive as a map")
        for key in value:
            if isinstance(key, bool) or not isinstance(key, (str, int)):
                raise TypeError(f"expected str or int as a key, got {key!r}")
        return {key: _plain(item) for key, item in value.items()}
    return value.plain if isinstance(value, _Copy) else value


_ENCODER = json.JSONEncoder(ensure_ascii=False)
_DECODER = json.JSONDecoder(object_hook=_special)


def _encode(value: Any) -> bytes:
    return _ENCODER.encode(_plain(value)).encode()


def _size_of(answer: Any) -> int:
    """Estimates the bytes of an answer, which _encode may refuse."""
    return len(json.dumps(answer, default=bytes.hex))


def _ttl_text(ttl: float) -> str:
    if not 0.01 <= ttl < math.inf:
        raise ValueError(f"ttl: expected 0.01 seconds or more, got {ttl}")
    return f"{math.ceil(ttl * 1e6)}us"


def _duration(seconds: float) -> str:
    return f"{max(1, math.ceil(seconds * 1000))}ms"
