# SPDX-License-Identifier: MIT
"""Chooses the store, and the mistake that the application makes."""

import importlib
import os

MISTAKE = os.environ.get("MISTAKE")  # "retry", "ack" or "fence"

is_luaraft = os.environ.get("LUARAFT_TO") == os.environ["STORE_ADDRESSES"]
store = importlib.import_module("on_luaraft" if is_luaraft else "on_postgres")
