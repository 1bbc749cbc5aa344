-- SPDX-License-Identifier: MIT
--
-- names.lua - chooses who makes a test call to a service with callers.allow.
--
-- A random caller would mostly be denied, so most calls come from a name that
-- the handler's rule lists. A rule that is a function lists none, and may
-- depend on the state. So this file remembers whose commands have recently
-- passed each function, and prefers those callers.

local tables = require "raft.internal.support.tables"

---@class raft.fuzz.Names
---@field all string[]
---@field is_known table<string, true>
---@field passed table<integer, string[]> by the number of a function
local Names = {}
Names.__index = Names

local NAMES_MAX = 32 -- a run has 64 clients, and each name uses one
local PASSED_MAX = 12
local OTHER_ODDS = 8 -- one call in so many comes from anybody
local EXPLORE_ODDS = 3 -- the same, where a function decides

local function add(self, name)
  if not self.is_known[name] then
    self.all[#self.all + 1], self.is_known[name] = name, true
  end
end

---@param description raft.machine.Description
---@return raft.fuzz.Names
function Names.new(description)
  local self = setmetatable({ all = {}, is_known = {}, passed = {} }, Names)
  for _, name in ipairs(description.callers or {}) do
    add(self, name)
  end
  for place = 1, NAMES_MAX do -- the first name of each row comes first
    for _, noun in ipairs { "command", "query" } do
      for _, handler in ipairs(description[noun]) do
        if handler.callers[place] and #self.all < NAMES_MAX then
          add(self, handler.callers[place])
        end
      end
    end
  end
  add(self, "stranger")
  return self
end

--- Returns a caller, who is usually allowed.
---@param handler raft.machine.Handler?
---@param generator table random numbers
---@param owner string? who has got the ids in the call
---@return string
function Names:choose(handler, generator, owner)
  local likely, odds = {}, OTHER_ODDS
  if handler then
    for _, name in ipairs(handler.callers or {}) do
      if self.is_known[name] then
        likely[#likely + 1] = name
      end
    end
    tables.append(likely, self.passed[handler.rule])
    if handler.rule then
      odds = EXPLORE_ODDS
    end
  end
  if owner and (not likely[1] or tables.contains(likely, owner)) then
    likely = { owner }
  end
  if not likely[1] or generator:number(odds) == 1 then
    likely = self.all
  end
  return likely[generator:number(#likely)]
end

--- Remembers the caller of a command that has succeeded.
---@param handler raft.machine.Handler?
---@param caller string?
function Names:note(handler, caller)
  if handler and handler.rule then
    local passed = self.passed[handler.rule] or {}
    table.insert(passed, 1, caller or "")
    self.passed[handler.rule], passed[PASSED_MAX + 1] = passed, nil
  end
end

return Names
