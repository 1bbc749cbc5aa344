-- SPDX-License-Identifier: MIT
--
-- fault_log.lua - what has happened in a run of an external system: its
-- faults, how many of each kind, and its leaders.

local core = require "raft.core"
local records = require "raft.internal.chaos.records"

---@class ExternalFaultLog
---@field began integer monotonic time at the start of the run
---@field records Records
---@field counts table<string, integer>
---@field crashes { time_us: integer, member: integer,
--- dropped_bytes: integer }[]
---@field exits { member: integer, code: integer, count: integer }[]
---@field leaders LeaderChange[]
---@field last_elected integer?
local FaultLog = {}
FaultLog.__index = FaultLog

local fault_log = {}

---@param keep integer how many trace records are kept
---@param first_leader integer? the member that leads from the start
---@return ExternalFaultLog
function fault_log.new(keep, first_leader)
  return setmetatable({ began = core.now(),
    records = records.new { member_count = 0, wall = core.wall(), keep = keep },
    counts = { kills = 0, pauses = 0, resets = 0 }, crashes = {}, exits = {},
    leaders = { first_leader and { time = 0, member = first_leader } } },
    FaultLog)
end

--- Makes a log that adds faults to the records and counts of a back end.
---@param backend RealClock
---@return ExternalFaultLog
function fault_log.of(backend)
  return setmetatable({ began = backend.began, records = backend.records,
    counts = backend.counts, crashes = {}, exits = {}, leaders = {} }, FaultLog)
end

--- Returns the time since the run began, in microseconds.
---@return integer
function FaultLog:now()
  return core.now() - self.began
end

--- Adds a trace record for a fault.
---@param kind string such as "sim.kill"
---@param member integer?
---@param fields table? reports expect the same names in all records of a kind
---@param time integer? default: now
function FaultLog:note(kind, member, fields, time)
  self.records:note(time or self:now(), kind, member, fields)
end

--- Counts a fault for the result of the run.
---@param name string such as "kills"
---@param by integer? default: 1
function FaultLog:count(name, by)
  self.counts[name] = (self.counts[name] or 0) + (by or 1)
end

--- Notes what a power loss has done to a member's files.
---@param id integer
---@param bytes integer how many were dropped
function FaultLog:lost_power(id, bytes)
  self.crashes[#self.crashes + 1] = { time_us = self:now(), member = id,
    dropped_bytes = bytes }
end

--- Counts an exit that the test has not caused.
---@param id integer
---@param code integer after a signal, 128 plus its number
function FaultLog:exited(id, code)
  for _, row in ipairs(self.exits) do
    if row.member == id and row.code == code then
      row.count = row.count + 1
      return
    end
  end
  table.insert(self.exits, { member = id, code = code, count = 1 })
end

--- Notes that the test has made a member the leader.
---@param id integer
function FaultLog:appointed(id)
  self.leaders[#self.leaders + 1] = { time = self:now(), member = id }
end

--- Notes that a member begins or ceases to say that it leads.
---@param id integer
---@param leads boolean
function FaultLog:claimed(id, leads)
  table.insert(self.leaders, { time = self:now(), member = id, leads = leads })
end

--- Notes the leader with the highest term. A new one counts as an election.
---@param id integer
function FaultLog:elected(id)
  if self.last_elected ~= id then
    self.last_elected = id
    self.records.elections = self.records.elections + 1
  end
end

return fault_log
