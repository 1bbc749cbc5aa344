-- SPDX-License-Identifier: MIT
--
-- parallel.lua - runs the parts of nemesis.all, lets them take turns at a
-- target, and ends them.

local active_faults = require "raft.internal.harness.nemesis.active"

---@class Cluster
---@field parallel_runs Process[] of the parts, oldest first

local parallel = {}

--- Calls a method of each nemesis concurrently, and waits for all of them.
---@param list Nemesis[]
---@param cluster Cluster
---@param method "once"|"rounds"
function parallel.run(list, cluster, method, ...)
  local processes, runs = {}, cluster.parallel_runs or {}
  for i, one in ipairs(list) do
    processes[i] = cluster:spawn(one[method], one, cluster, ...)
    table.insert(runs, processes[i])
  end
  for _, process in ipairs(processes) do
    process:wait()
  end
end

--- Begins a fault, unless it is the turn of another. A fault that finds its
--- target held claims the next turn: the holders stand back until it has tried
--- again. It may never do so, so the claim expires after two of its periods.
---@param cluster Cluster
---@param kind table from nemesis/kinds.lua
---@param o table the options of the fault, which identify it
---@return Fault?
function parallel.begin_in_turn(cluster, kind, o)
  local active = active_faults.of(cluster)
  if o.on then
    return kind.begin(cluster, active, o)
  end
  local this_claim = active.claims[o] or { holders = {} }
  active.claims[o] = nil
  for _, claim in pairs(active.claims) do
    if claim.holders[o] and cluster:now() <= claim.ends then
      return nil
    end
  end
  active.obstacles = {}
  local fault = kind.begin(cluster, active, o)
  if not fault and next(active.obstacles) then
    for holder in pairs(active.obstacles) do
      this_claim.holders[holder] = true
    end
    this_claim.ends = cluster:now() + 2 * o.every[2]
    active.claims[o] = this_claim
  end
  return fault
end

--- Stops the parts after the workload, which has already healed their faults.
---@param cluster Cluster
function parallel.end_all(cluster)
  for i = #cluster.parallel_runs, 1, -1 do
    cluster.parallel_runs[i]:stop()
  end
end

return parallel
