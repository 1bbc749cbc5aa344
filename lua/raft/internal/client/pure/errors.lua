-- SPDX-License-Identifier: MIT
--
-- errors.lua - the error codes of core/base/error.h, which a spec compares.

local errors = {}

--- The names of the codes, by their numbers in the protocol.
errors.names = { "no_memory", "invalid", "not_leader", "overloaded",
  "too_large", "closed", "unknown", "timeout", "cancelled", "disk_full", "io",
  "corrupt", "malformed", "not_initialised", "not_empty", "locked", "wiped",
  "wrong_cluster", "unsupported", "session_expired", "result_lost", "diverged",
  "apply_failed", "machine", "not_representable", "no_method", "exists",
  "not_found", "unreachable", "denied", "address_in_use", "panic", "busy",
  "conflict", "removed", "too_stale", "rolled_back", "lost_commits",
  "key_expired" }

--- The codes after which a command was not applied, and never will be.
errors.is_refusal = { invalid = true, not_leader = true, overloaded = true,
  too_large = true, closed = true, disk_full = true, malformed = true,
  diverged = true, not_representable = true, no_method = true,
  unreachable = true, denied = true, busy = true, conflict = true }

return errors
