-- SPDX-License-Identifier: MIT
--
-- invariants.lua - calls the invariants of a machine, for luaraft state
-- --check. Like look.lua, this runs in the machine's own Lua state.

local complaint = require "raft.machine.complaint"
local error_text = require "raft.machine.error_text"
local stated = require "raft.machine.invariants"

local invariants = {}

---@class raft.state.Invariant
---@field name string the name that service.invariant has got
---@field file string the file that defines the invariant
---@field line integer the line in that file
---@field holds boolean false if it is broken, or has exceeded a limit
---@field message string? why it does not hold
---@field is_of_step true? not public: it is a rule about a step
---@field is_unchecked true? not public: it has exceeded a limit, or needs an
--- index that is being rebuilt

local function text_of(value)
  return error_text.text(value, tostring)
end

-- Takes the library's module 'running', and the results of pcall.
local function judge(running, ok, ...)
  if not ok and running.met_index and running.has_met_index((...)) then
    return nil, nil, true
  elseif not ok then
    return text_of(...)
  elseif type((...)) == "function" then
    return nil, true
  end
  return complaint.of(text_of, text_of, select("#", ...), ...)
end

--- Returns the name, file and line of each invariant.
---@param instance table the machine
---@return raft.state.Invariant[]
function invariants.list(instance)
  local list = {}
  for i, invariant in ipairs((stated.of_instance(instance))) do
    local info = debug.getinfo(invariant.check, "S")
    list[i] = { name = invariant.name, file = info.short_src,
      line = info.linedefined }
  end
  return list
end

--- Calls one invariant of that list.
---@param instance table
---@param number integer
---@param time_us integer? what self:time() returns
---@return string? message nil: the invariant holds
---@return true? is_of_step it is a rule about a step, so a state cannot tell
---@return true? is_unchecked it needs an index that is being rebuilt
function invariants.check(instance, number, time_us)
  local all, library = stated.of_instance(instance)
  local check = all[number].check
  ---@cast library table
  library.running.begin()
  library.running.time, library.running.is_reading = time_us, true
  if library.call_invariant then -- the library of an old version lacks it
    return judge(library.running,
      pcall(library.call_invariant, instance, check))
  end
  return judge(library.running, pcall(check, instance))
end

return invariants
