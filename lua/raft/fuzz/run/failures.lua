-- SPDX-License-Identifier: MIT
--
-- failures.lua - turns the notes of a watched machine into failures.

local printable = require "raft.support.printable"
local warnings = require "raft.watcher.warnings"

local failures = {}

---@class raft.fuzz.Failure
---@field kind string such as "invariant"
---@field index integer? the position in the runner's log
---@field text string
---@field traceback string?
---@field key string the same for the same mistake
---@field calls integer? how many calls a search had made by then
---@field is_unchecked boolean? the invariant has exceeded a limit

--- Returns the failures that the checks inside an instance have noted.
---@param handle raft.core.Machine
---@param has_errors boolean? Lua errors are among them
---@return raft.fuzz.Failure[]
function failures.of(handle, has_errors)
  local notes, broken, found = handle:notes(), handle:broken(), {}
  if broken then
    -- An invariant that a limit has cut off leaves no note.
    local note = warnings.broken(notes)
      or { key = "invariant", is_unchecked = true }
    return { { kind = "invariant", text = printable.line(broken),
      key = note.key, traceback = note.traceback,
      is_unchecked = note.is_unchecked } }
  end
  for _, note in ipairs(notes) do
    local is_error = note.kind == "error" or note.kind == "answer"
    if is_error and has_errors or note.kind == "runaway" then
      note.count = 0
      found[#found + 1] = { kind = note.kind, traceback = note.traceback,
        text = printable.line(warnings.headline(note)),
        key = is_error and note.key or note.kind }
    elseif note.kind == "mistake" then
      found[#found + 1] = { kind = note.failure, key = note.failure,
        text = note.text }
    end
  end
  return found
end

return failures
