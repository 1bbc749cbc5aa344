-- SPDX-License-Identifier: MIT
--
-- failures.lua - turns the notes of a watched machine into a failure.
--
-- The checks inside an instance (handle:watch) do not stop it, but leave notes.
-- This file decides which of them fail a test, and a broken invariant comes
-- first. Each failure has a key that is the same for the same mistake, so that
-- the shrinker can tell whether fewer steps still show that mistake.

local printable = require "raft.internal.support.printable"
local warnings = require "raft.internal.member.watcher.warnings"

local failures = {}

---@class raft.fuzz.Failure
---@field kind string such as "invariant"
---@field index integer? the position in the runner's log
---@field text string
---@field traceback string?
---@field key string the same for the same mistake
---@field is_unchecked boolean? the invariant has exceeded a limit

--- Returns the first failure that the checks inside an instance have noted.
---@param handle raft.core.Machine
---@param has_errors boolean? a Lua error is a failure
---@return raft.fuzz.Failure?
function failures.first(handle, has_errors)
  local notes, broken = handle:notes(), handle:broken()
  if broken then
    -- An invariant that a limit has cut off leaves no note.
    local note = warnings.broken(notes)
      or { key = "invariant", is_unchecked = true }
    return { kind = "invariant", text = printable.line(broken), key = note.key,
      traceback = note.traceback, is_unchecked = note.is_unchecked }
  end
  for _, note in ipairs(notes) do
    local is_error = note.kind == "error" or note.kind == "answer"
    if is_error and has_errors or note.kind == "runaway" then
      note.count = 0
      return { kind = note.kind, traceback = note.traceback,
        text = printable.line(warnings.headline(note)),
        key = is_error and note.key or note.kind }
    elseif note.kind == "mistake" then
      return { kind = note.failure, key = note.failure, text = note.text }
    end
  end
end

return failures
