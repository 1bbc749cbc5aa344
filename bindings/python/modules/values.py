# SPDX-License-Identifier: MIT
"""Converts values to and from JSON."""

from __future__ import annotations

import json
import math
import re
from typing import Any


def _special(value: dict[Any, Any]) -> Any:
    """Returns the bytes or number that a map stands for, or else the map."""
    if len(value) == 1:
        digits = value.get("$bytes")
        if isinstance(digits, str) and re.fullmatch(
                "(?:[0-9a-fA-F]{2})*", digits):
            return bytes.fromhex(digits)
        if value.get("$number") in ("nan", "inf", "-inf"):
            return float(value["$number"])
    return value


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
        if _special(value) is not value:
            raise ValueError(f"{value} would not arrive as a map")
        return {key: _plain(item) for key, item in value.items()}
    return value


_ENCODER = json.JSONEncoder(ensure_ascii=False)
_DECODER = json.JSONDecoder(object_hook=_special)


def _encode(value: Any) -> bytes:
    return _ENCODER.encode(_plain(value)).encode()


def _ttl_text(ttl: float) -> str:
    if not 0.01 <= ttl < math.inf:
        raise ValueError(f"ttl: expected 0.01 seconds or more, got {ttl}")
    return f"{math.ceil(ttl * 1e6)}us"


def _duration(seconds: float) -> str:
    return f"{max(1, math.ceil(seconds * 1000))}ms"
