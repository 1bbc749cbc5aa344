# SPDX-License-Identifier: MIT
"""The exceptions."""

from __future__ import annotations

from typing import Any


class Error(Exception):
    """The base of this module's exceptions."""

    def __init__(self, code: str, message: str, detail: Any = None) -> None:
        super().__init__(code, message, detail)
        self.code, self.message, self.detail = code, message, detail or {}

    def __str__(self) -> str:
        return f"{self.code}: {self.message}"


class Refused(Error):
    """The service has refused the call, with a code of its own."""


def _has_met_index(error: Refused) -> bool:
    """Whether a closed index has refused a call, which has had no effect."""
    return error.code == "indexing" and "retry_ms" in error.detail


class PositionLost(Refused):
    """The events after a watch's position are gone: read the state again."""


class Failed(Error):
    """Nothing was applied; or, with apply_failed, the handler has an error."""


class OutcomeUnknown(Error):
    """The command may have been applied. Repeat it only with this key."""

    key = ""

    def _with_key(self, key: str) -> OutcomeUnknown:
        self.key = key
        return self


class Lost(Error):
    """A lock or lease has ended before its with block."""
