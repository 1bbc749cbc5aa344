-- SPDX-License-Identifier: MIT
--
-- healing.lua - the methods of a scenario's cluster that end faults.

local faults = require "raft.internal.harness.scenario.cluster.faults"
local moments = require "raft.internal.harness.scenario.cluster.moments"
local ordered = require "raft.ordered"
local scenario_client = require "raft.internal.harness.scenario.client"
local steps = require "raft.internal.harness.scenario.steps"
local switches = require "raft.internal.harness.scenario.cluster.switches"

---@class Cluster
local Cluster = {}

local NETWORK_OPTIONS = { "loss", "duplicate", "reorder", "corrupt",
  "reorder_us", "delay_min_us", "delay_max_us", "tail", "tail_us" }

--- Ends all cuts, partitions and slow links. **It starts no member.**
function Cluster:heal()
  self.handle:heal()
end

-- A failure that is still to come would stop the member after the healing.
local function cancel_failure(cluster, id, part)
  if cluster.may_fail[part][id] then
    cluster.handle:fail(id, part, 0)
    cluster.may_fail[part][id] = false
  end
end

--- Ends network faults and clock drift, and repairs disks that are slow, are
--- full, skip syncs or are about to fail. Resumes or restarts all members and
--- their machines. A wall clock that a fault has moved keeps its offset.
function Cluster:heal_all()
  self.handle:heal()
  for _, field in ipairs(NETWORK_OPTIONS) do
    self.handle:set(field, self.initial[field])
  end
  faults.network(self, { bandwidth = false })
  for id = 1, self.member_count do
    self.handle:resume(id)
    self.handle:slow(id, 0)
    self.handle:fill(id)
    if self.has_rare_fault[id] then
      self.handle:drift(id, 0)
      self.handle:lie(id)
    end
    cancel_failure(self, id, "disk")
    cancel_failure(self, id, "machine")
    switches.end_all(self, id)
    self.handle:start(id)
  end
  for id in ordered.pairs(self.names) do
    self.handle:resume(id)
    self.handle:start(id)
  end
end

--- Ends all faults and waits until all members agree on the leader and the log,
--- the leader is stable, and every client call has ended. If that does not
--- happen, the run fails with a "liveness" violation.
function Cluster:settle()
  self.processes:current("cluster:settle")
  self.is_settled = true
  steps.end_all(self, { heal = true, heal_all = true })
  local goes_on = self.handle:settle()
  moments.end_wait(self)
  scenario_client.collect(self.clients)
  if not goes_on or self:now() >= self.processes.bound then
    self.processes:wait("cluster:settle") -- the run is over; never returns
  end
end

return Cluster
