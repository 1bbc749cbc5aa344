---@meta _
-- SPDX-License-Identifier: MIT
--
-- unit.lua - the options of raft.unit, for editors and for the manual.

---@class raft.unit.Options
---@field machine_options any? the argument of the machine's 'new' or 'init'
---@field caller string? the client's name, for self:caller and entry.client. ""
--- is a client without a name; default ""
---@field time string|integer|nil the clock at the start: a date, a time such as
--- "2030-05-01T18:30:00Z", or microseconds since 1970; default "2026-01-01"
---@field allow string[]? kinds of warnings that raise no error, such as {
--- "error" } for a machine that refuses with 'assert'. See
--- docs/debugging.md#warnings.
---@field strict boolean? a lost write raises an error too, instead of a warning
--- on stderr. See docs/reference/warnings.md#lost-writes; default false
---@field quiet boolean? drops what the machine prints; default false
---@field seed integer? decides what entry.random returns; default 1
---@field sandbox boolean? whether the machine runs in the sandbox; default true
---@field memory string? the limit of the machine's memory; default "1GiB"
---@field instructions integer? the limit of Lua instructions for one call of
--- the machine, from 1000; default 10,000,000

---@class raft.unit.CallOptions
---@field caller string? the client's name for this call; default: the unit's
---@field wait string? how long the call may wait. Time passes meanwhile, and a
--- day of that takes about a second.
---@field key string? only for a command: an idempotency key, as for
--- client:propose

---@class raft.unit.EventOptions
---@field after string? lists the events after this position; default "0-0"
---@field prefix string? lists only events whose value has a 'key' with this
--- prefix
---@field caller string? the name of the reader; default: the unit's

---@class raft.unit.UpgradeOptions
---@field machine_options any? the options of the new code; default: unchanged
---@field renames table<string, string>? as for admin:upgrade
---@field variables table<string, "keep"|"reset">? as for admin:upgrade
