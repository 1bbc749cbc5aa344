# SPDX-License-Identifier: MIT
"""The limits and codes that several modules share."""

from __future__ import annotations

import socket
from typing import TypeVar

_PAUSE = 0.1  # before members that have all failed are asked again
_GRACE = 0.15  # the longest wait for a member's answer after its timeout
_POLL = 5.0  # the longest wait at one member, which may have fallen silent
_FAREWELL = 3.0  # the longest time for leaving a line, or giving a lock back
_SPARE_MAX = 16  # idle connections, and those that only watch a lock or lease
_RECENT = 10.0  # how long an idle connection or thread counts as needed
_JOINED_MAX = 64  # like calls in flight with 'batch'; no batch may have more
_BATCH_PAUSE = 2.0  # after a sign of overload
_LINGER = 1.0  # the longest life of a request that is given up
_HEADROOM = 1.1  # calls may arrive this much faster than they are answered
_KEPT_MAX = 2048  # the cluster is told to forget a response of more bytes
_FORGET = 0.5  # the longest time for /forget, or for /cancel in close
_PROBE_PAUSE = 5.0  # between two attempts to reach a leader out of reach
_STAY = 0.5  # at a member that refuses or is slow, before connecting again

# After these errors a later request may succeed.
_PASSING = {"busy", "closed", "disk_full", "diverged", "machine", "no_memory",
            "not_leader", "overloaded", "timeout", "too_stale", "unknown",
            "unreachable"}
_MAY_BE_APPLIED = {200, 410, 500, 504}
_GIVEN_UP = socket.timeout, InterruptedError
_CANCELLED = "the call was cancelled, or the client is closed"

_S = TypeVar("_S")
_T = TypeVar("_T")
