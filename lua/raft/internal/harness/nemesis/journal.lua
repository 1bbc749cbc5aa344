-- SPDX-License-Identifier: MIT
--
-- journal.lua - records what a nemesis does to a cluster, in the form that
-- nemesis.schedule replays (nemesis/schedule.lua).
--
-- Only calls from the nemesis's coroutine and its descendants are recorded. The
-- workload runs again in a replay, so it repeats any faults of its own.

local tables = require "raft.internal.support.tables"

---@class Journal
---@field faults ScheduledFault[]
---@field now fun(): integer microseconds; equal for the calls of one moment
---@field began integer?
---@field of table<thread, ScheduledFault|true> the coroutines of the nemesis,
--- with the fault that each is injecting, if it is a ready-made one
local Journal = {}
Journal.__index = Journal

local journal = {}

---@param now fun(): integer
---@return Journal
function journal.new(now)
  return setmetatable({ faults = {}, now = now,
    of = setmetatable({}, { __mode = "k" }) }, Journal)
end

--- Starts to record a coroutine. Times count from now.
---@param thread thread
function Journal:follow(thread)
  self.began, self.of[thread] = self.now(), true
end

--- Records a new coroutine too, if the running one is recorded.
---@param thread thread
function Journal:inherit(thread)
  self.of[thread] = self.of[coroutine.running()] and true
end

--- Stops recording a coroutine.
---@param thread thread
function Journal:ignore(thread)
  self.of[thread] = nil
end

--- Returns whether the running coroutine is recorded.
---@return boolean
function Journal:follows()
  return self.of[coroutine.running()] ~= nil
end

--- Assigns the further calls of the running coroutine to one fault, or to none.
---@param fault ScheduledFault?
function Journal:enter(fault)
  local thread = coroutine.running()
  self.of[thread] = self.of[thread] and (fault or true)
end

--- Records a call of a method of the cluster.
---@param verb string
---@param ... any its arguments
function Journal:note(verb, ...)
  local fault = self.of[coroutine.running()]
  if not fault then
    return
  end
  local row = tables.deep_copy { verb, ... }
  row.at = ("%.0fms"):format((self.now() - self.began) / 1000)
  if fault == true then
    self.faults[#self.faults + 1] = row
  else
    self.faults[#self.faults + 1] = not fault[1] and fault or nil
    fault[#fault + 1] = row
  end
end

--- Wraps a method of the cluster, so that the journal of its back end gets
--- the calls that were not refused.
---@param name string
---@param method function
---@return function
function journal.recorded(name, method)
  return function (self, ...)
    if self.is_stopping then
      return method(self, ...)
    end
    local ok, refusal = method(self, ...)
    if refusal then
      return ok, refusal
    end
    self.handle.journal:note(name, ...)
    if ok ~= nil then
      return ok
    end
  end
end

return journal
