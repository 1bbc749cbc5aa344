-- SPDX-License-Identifier: MIT
--
-- invariants.lua - what a machine or a part of a service says about its state.
-- Only tests and tools call these functions (machine/invariants.lua).

local running = require "raft.service.running"

local attempts = require "raft.service.attempts"

local invariants = {}

local of_part = {} -- lists of { name, check }

--- States something that is true of the state after every entry. Call it at the
--- top of a file. See docs/debugging.md#invariants.
---@param part table a service, or the table that the file of a plain machine
--- returns
---@param name string names the invariant in reports
---@param check fun(self: table): boolean?, string? returns false or
--- raises an error if the state is wrong
function invariants.add(part, name, check)
  if type(part) ~= "table" or type(name) ~= "string"
     or type(check) ~= "function" then
    error("service.invariant: expected a machine, a name and a function", 2)
  elseif running.entry or running.view then
    error("service.invariant: expected a call at the top of the file, got one"
      .. " in a handler", 2)
  end
  of_part[part] = of_part[part] or {}
  table.insert(of_part[part], { name = name, check = check })
end

--- Returns the invariants of a service and of all its parts.
---@param class raft.Service
---@return { name: string, check: function }[]
function invariants.of(class)
  local all = {}
  for _, part in ipairs(class._parts) do
    for _, invariant in ipairs(of_part[part] or {}) do
      all[#all + 1] = invariant
    end
  end
  return all
end

local function counted(...)
  return select("#", ...), ...
end

-- A unit fills up its results with nil, which an invariant must not return.
local call_counted = attempts.around("watch", function(self, check)
  return counted(check(self))
end)

--- Calls the function of an invariant. Only one member of a run does, so under
--- raft.atomic its writes are undone.
---@param self table
---@param check function
---@return any ...
function invariants.call(self, check)
  local count, verdict, message = call_counted(self, check)
  if count > 0 then
    return verdict, message
  end
end

--- For a plain machine, which lacks the field "service.library".
invariants.plain = { of_part = of_part, running = running,
  call_invariant = invariants.call }

return invariants
