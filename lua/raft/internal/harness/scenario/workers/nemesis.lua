-- SPDX-License-Identifier: MIT
--
-- nemesis.lua - the nemesis of a scenario that has workers, and names none.
--
-- A worker's bugs lie between two of its steps, and it may spend only moments
-- there. So each worker has a nemesis that counts its steps, not the time.

local client_handle = require "raft.internal.harness.scenario.workers.handle"
local cycle = require "raft.internal.harness.nemesis.cycle"
local nemesis = require "raft.nemesis"

local worker_faults = {}

local IDLE_US = 20 * 1000 * 1000 -- then a worker is struck without a step
local TAKEOVER_US = 1000 * 1000 -- for another worker to act, after a ttl
local SHORT = { "10ms", "1s" }

-- Each is drawn equally often. A long one outlasts ttls and timeouts.
local OF_PROCESS = {
  { "kill" }, { "kill" }, { "kill", is_long = true },
  { "pause", is_long = true }, { "pause", is_long = true },
}
local OF_LINKS = {
  { "partition", kind = "isolate", is_long = true },
  { "partition", kind = "isolate", is_long = true, restarts = true },
  { "partition", kind = "deaf", is_long = true },
}

local function draw_fault(cluster)
  local has_links = cluster.handle.kind == "simulator"
  local count = #OF_PROCESS + (has_links and #OF_LINKS or 0)
  -- The first draws of neighbouring seeds may be alike, but their times differ.
  local at = (cluster:random(count) + cluster:now()) % count + 1
  return OF_PROCESS[at] or OF_LINKS[at - #OF_PROCESS]
end

local function strike(cluster, worker)
  local fault, lasts = draw_fault(cluster), SHORT ---@type table, any
  if fault.is_long then
    local span = math.max(cluster.workers:longest_ttl(),
      client_handle.TIMEOUT_US)
    local us = cycle.draw(cluster, { span + TAKEOVER_US, 2 * span })
    lasts = ("%.0fus"):format(us)
    if fault[1] == "pause" then
      cluster.workers.pauses_end = math.max(cluster.workers.pauses_end,
        cluster:now() + us)
    end
  end
  if fault.restarts then -- so that the first requests of a start fail too
    cluster.handle:kill(worker.id)
    cluster.handle:start(worker.id)
  end
  nemesis[fault[1]] { target = worker.id, kind = fault.kind, lasts = lasts }
    :once(cluster)
end

local function of_worker(index)
  return cycle.new { pause = { 0, 0 }, lack = function() end,
                     act = function(cluster)
    local worker = cluster.workers.list[index]
    local most = cluster:random { 4, 16, 64 } -- so runs have calm stretches too
    worker:await_step(cluster:random(most), IDLE_US)
    if cluster:is_running() then
      strike(cluster, worker)
    end
  end }
end

local function of_members()
  local lasts = { "100ms", "2s" }
  return nemesis.mix { every = { "1s", "10s" },
    nemesis.kill { lasts = lasts }, nemesis.crash { lasts = lasts },
    nemesis.pause { lasts = lasts }, nemesis.crash_all { lasts = lasts },
    nemesis.partition { kind = "isolate", lasts = lasts },
    nemesis.reset { kind = "clients" } }
end

--- Makes the nemesis.
---@param workers table[] one for each process
---@return Nemesis
function worker_faults.new(workers)
  local parts = { of_members() }
  for index = 1, #workers do
    table.insert(parts, of_worker(index))
  end
  local made = nemesis.all(parts)
  made.hides_parts = true
  function made.lack() end -- a small cluster only misses its partitions
  return made
end

return worker_faults
