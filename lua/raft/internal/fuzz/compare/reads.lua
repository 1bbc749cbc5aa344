-- SPDX-License-Identifier: MIT
--
-- reads.lua - runs a runner's queries, and checks them.
--
-- A query that waits is kept, and runs again after each entry. If it no longer
-- waits although its topic was not woken, its client would get no answer. Only
-- the latest few such queries are kept, since each slows every entry.
--
-- A thorough sequence (run/runner.lua) also fails if queries change the state.

local core = require "raft.core"
local explain = require "raft.internal.fuzz.compare.explain"

---@class raft.fuzz.Reads
---@field runner raft.fuzz.Runner
---@field parked { step: raft.fuzz.Step, topic: any, key: string }[]
---@field recent raft.fuzz.Step[] the queries since the last entry
---@field state string? the state's hash before those
local Reads = {}
Reads.__index = Reads

local PARKED_MAX = 24
local PARKED_BRIEF = 4 -- in a search, where each one slows every entry

---@param runner raft.fuzz.Runner
---@return raft.fuzz.Reads
function Reads.new(runner)
  return setmetatable({ runner = runner, parked = {}, recent = {} }, Reads)
end

local function query(runner, step)
  return runner.handle:query(step.value,
    { index = runner.index, time = runner.time, client = step.caller })
end

--- Runs a query, and keeps it if it waits.
---@param step raft.fuzz.Step
---@return string? status nil: the machine has halted
---@return any answer
function Reads:ask(step)
  local runner, most = self.runner, PARKED_BRIEF
  if runner.is_thorough then
    most, self.state = PARKED_MAX, self.state or runner.handle:digest()
    table.insert(self.recent, step)
  end
  local status, answer, topic = query(runner, step)
  if status == "ok" and topic then
    local _, key = core.encode { value = step.value, caller = step.caller }
    for i = #self.parked, 1, -1 do
      if self.parked[i].key == key then
        table.remove(self.parked, i)
      end
    end
    table.insert(self.parked, 1, { step = step, topic = topic, key = key })
    self.parked[most + 1] = nil
  end
  return status, answer
end

--- Checks that the queries since the last entry have not changed the state.
function Reads:check_state()
  if not self.state then
    return
  end
  local handle, culprit = self.runner.handle, "a query, a guard or next_tick"
  if self.runner.has_ticks then
    handle:apply {} -- calls next_tick
  end
  if handle:digest() ~= self.state then
    if #self.recent == 1 then
      culprit = "the query " .. explain.show(self.recent[1].value)
        .. (self.runner.has_ticks and " or next_tick" or "")
    end
    self.runner:fail("query", culprit .. " changed the state")
  end
  self.state, self.recent = nil, {}
end

local function is_woken(woken, topic)
  return woken == true or woken and (woken[topic]
    or topic == "any" and next(woken) ~= nil)
end

--- Checks that an entry has woken each query whose wait it has ended.
---@param entry table
---@param woken table|true|nil
function Reads:check_wakes(entry, woken)
  for i = #self.parked, 1, -1 do
    local waiter = self.parked[i]
    local status, message, topic = query(self.runner, waiter.step)
    if status ~= "ok" then
      self.runner:check_query(waiter.step, status, message)
    end
    -- An error with a topic means that the caller has lost the right to this
    -- query, which needs no wake.
    if topic and status == "ok" then
      waiter.topic = topic
    elseif topic or is_woken(woken, waiter.topic) then
      table.remove(self.parked, i)
    else
      return self.runner:fail("lost_wake", ("%sthis command ends the wait of"
        .. " the query %s, but does not wake its topic"):format(
        entry.elapsed and "a tick after " or "",
        explain.show(waiter.step.value)))
    end
  end
end

return Reads
