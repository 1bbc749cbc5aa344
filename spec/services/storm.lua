-- SPDX-License-Identifier: MIT
--
-- storm.lua - the workloads lock, jobs and watch on raft.services, amid
-- failovers, clock jumps, snapshots and upgrades. The seed chooses the
-- workload. After the storm, a minority is still broken and clients still die,
-- but the others must be served. Leases and elections are short, so that a run
-- has few entries.
-- seeds.lua runs many seeds; to look at one:
--
--   scripts/luaraft sim spec/services/storm.lua --seed 17 --trace text

local raft = require "raft"

local nemesis = raft.nemesis

local TIMES = { keys = 1, ttl = "150ms", pause = "100ms", timeout = "300ms",
  keep = 1, churn = 30, broken = "any", within = "1500ms" }
local WORKLOADS = { raft.workload.lock(TIMES), raft.workload.jobs(TIMES),
  raft.workload.watch(TIMES) }
local BY_OPERATION = { acquire = 1, put = 2, take = 2, read = 3, write = 3 }
local chosen = setmetatable({}, { __mode = "k" })

local function options_of(version)
  return { claim = "100ms", keep = { events = TIMES.keep }, version = version }
end

local workload = {}

function workload.setup(_, cluster)
  chosen[cluster] = WORKLOADS[cluster:random(#WORKLOADS)]
  cluster:await_leader()
end

function workload.client(_, cluster, process)
  if process > 1 then
    chosen[cluster]:client(cluster, process)
  elseif cluster:random(3) == 1 then -- loading the code costs most of a run
    cluster:sleep { "100ms", "600ms" }
    cluster:upgrade("raft.services", { timeout = "1s",
      machine_options = options_of(2) })
  end
end

function workload.finish(_, cluster)
  chosen[cluster]:finish(cluster)
end

function workload.judge(_, history)
  local number = BY_OPERATION[history.operations[1].f]
  return WORKLOADS[number or 1]:judge(history)
end

local function at_leader(fault, kind)
  return fault { kind = kind, target = "leader", lasts = { "100ms", "400ms" } }
end

return raft.scenario {
  machine = "raft.services", machine_options = options_of(1),
  workload = workload, concurrency = 4, duration = "4s",
  accept = { "refused_step" }, -- a fault may well end the upgrade
  nemesis = nemesis.during("0s", "800ms", nemesis.all {
    nemesis.mix { at_leader(nemesis.partition, "isolate"),
      at_leader(nemesis.crash), at_leader(nemesis.pause),
      nemesis.transfer { target = "follower" }, every = { "200ms", "600ms" } },
    nemesis.clock { kind = "jump", by = "9s",
      every = { "100ms", "400ms" } } }),
  sim_options = { heartbeat = "20ms", election_us = 80000,
    election_spread_us = 40000, calm_us = 200000,
    limits = { snapshot_bytes = 2048, retained_entries = 2,
      apply_stall = "200ms", transfer_interval = "200ms",
      segment_bytes = 8192, batch_bytes = 1024 } },
}
