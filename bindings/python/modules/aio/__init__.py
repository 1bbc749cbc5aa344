# SPDX-License-Identifier: MIT
"""The modules for asyncio."""
