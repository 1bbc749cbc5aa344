-- SPDX-License-Identifier: MIT
--
-- minority.lua - breaks a minority of the members until the workload ends.
--
-- The registry of faults counts these members as lost. So nemeses neither mend
-- them nor destroy the disks of the remaining majority.

local active_faults = require "raft.internal.harness.nemesis.active"
local faults = require "raft.internal.harness.backend.faults"

local minority = {}

local RETRY = "20ms" -- while other faults occupy the members

local is_started = setmetatable({}, { __mode = "k" }) -- by cluster

local function any_kind(cluster)
  if faults.row("stall").on[cluster.handle.kind] then
    return cluster:random { "full", "stall", "pause" }
  end
  return cluster:random { "full", "pause" } -- real processes
end

local function break_member(cluster, id, kind)
  local text
  if kind == "any" then
    kind = any_kind(cluster)
  end
  if kind == "full" then
    cluster:disk(id, { full = true })
    text = ("the disk of member %d is full"):format(id)
  elseif kind == "stall" then
    cluster:machine(id, { stalls = true })
    text = ("the machine of member %d stalls"):format(id)
  else
    cluster:pause(id)
    text = ("member %d is paused"):format(id)
  end
  cluster:note(text)
  return text
end

local function run(cluster, kind, latest_us, progress)
  local active = active_faults.of(cluster)
  cluster:sleep { "1us", ("%.0fus"):format(latest_us) }
  while cluster:is_running() do
    local id = active:pick(cluster, "any", "process")
    if not id or active:is_held("disk", id) then
      cluster:sleep(RETRY)
    elseif not active:may_lose(cluster, id) then
      return
    else
      local function inflict()
        return break_member(cluster, id, kind)
      end
      active:lose(id)
      if progress then
        progress:allow_fault(cluster, inflict)
      else
        inflict()
      end
    end
  end
end

--- Breaks as many members as the cluster can spare, once in a run.
---@param cluster Cluster
---@param kind "full"|"stall"|"pause"|"any"
---@param latest_us number they break at a random time before this has passed
---@param progress Progress?
function minority.start(cluster, kind, latest_us, progress)
  if #cluster:members() - #cluster:spares() < 3 then
    cluster:not_applicable "option broken: expected at least 3 members"
  elseif not is_started[cluster] then
    is_started[cluster] = true
    cluster:spawn(run, cluster, kind, latest_us, progress)
  end
end

return minority
