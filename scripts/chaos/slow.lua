-- SPDX-License-Identifier: MIT
--
-- Tests slow members: round trips of up to 400 ms, syncs of up to 5 s, clocks
-- that jump by days, data directories that are replaced by older copies, and
-- leaders that fail meanwhile.
--
-- No acknowledged write may be lost. While a majority is healthy, each write
-- must succeed within a time limit: 3 s, plus 10 round trips if a round trip
-- takes more than 50 ms. While all disks are slow this limit does not apply,
-- but every write must still succeed.

local raft = require "raft"
local nemesis, workload = raft.nemesis, raft.workload

local ROUND_TRIPS_MS = { 0, 50, 50, 200, 400 }
local SYNCS = { "400ms", "1s", "2s", "5s" }
local LASTS = "8s" -- exceeds the time limit: writes must resume mid-fault

local function slow_disk(by, target)
  return nemesis.disk { kind = "slow", by = by, target = target, lasts = LASTS }
end

-- Each of these faults leaves a majority of the members healthy.
local FAULTS = {
  nemesis.kill { target = "leader", lasts = LASTS },
  nemesis.crash { lasts = LASTS },
  nemesis.pause { target = "leader", lasts = LASTS },
  nemesis.partition { kind = "isolate", target = "leader", lasts = LASTS },
  nemesis.set_back { lasts = LASTS },
  nemesis.transfer {},
}
for _, by in ipairs(SYNCS) do
  FAULTS[#FAULTS + 1] = slow_disk(by, "any")
end

local CLOCKS = nemesis.clock { kind = "skew", by = "72h", lasts = "5s" }

-- Keeps writing, and checks how long each write takes. bound.now is the current
-- time limit in ms. A write may take up to bound.widest, the longest limit that
-- was in force during that write.
local function write(cluster, bound)
  local client = cluster:client { timeout = "2min" }
  while cluster:is_running() do
    local began = cluster:now()
    bound.widest = bound.now
    cluster:sleep "100ms"
    local ok, message = client:try("propose", { "set", "latest", began })
    local waited = (cluster:now() - began) / 1000
    assert(ok, message)
    -- The limit does not apply to a write that ends after the workload's end.
    assert(waited <= bound.widest or not cluster:is_running(),
      ("%.0f ms without a write, expected at most %.0f"):format(waited,
        bound.widest))
  end
end

local function set_bound(bound, ms)
  bound.now, bound.widest = ms, math.max(bound.widest, ms)
end

local function slow_all_disks(cluster, bound)
  local by = cluster:random(SYNCS)
  set_bound(bound, math.huge)
  for _, id in ipairs(cluster:members()) do
    cluster:spawn(function () slow_disk(by, id):once(cluster) end)
  end
  cluster:sleep(LASTS)
  cluster:sleep(by) -- waits until the last slow sync has ended
end

-- Injects one random fault. Meanwhile clocks are wrong, round trips take a time
-- chosen from ROUND_TRIPS_MS, and all syncs are slowed by 0 or 100 ms.
local function phase(cluster, bound)
  local trip = cluster:random(ROUND_TRIPS_MS)
  local sync = cluster:random(2) == 1 and "100ms"
  set_bound(bound, 3000 + (trip > 50 and 10 * trip or 0))
  for _, id in ipairs(cluster:members()) do
    cluster:disk(id, { slow = sync })
  end
  local network = cluster:spawn(function ()
    if trip == 0 then
      cluster:sleep "14s"
    else
      nemesis.network { kind = "latency", lasts = "14s",
        amount = ("%.0fms"):format(trip / 2) }:once(cluster)
    end
  end)
  cluster:spawn(function () CLOCKS:once(cluster) end)
  cluster:sleep { "1s", "3s" }
  if cluster:random(10) == 1 then
    slow_all_disks(cluster, bound)
  else
    cluster:random(FAULTS):once(cluster)
  end
  network:wait()
end

local phases = {}

function phases.run(_, cluster)
  local bound = { now = 3000, widest = 3000 }
  cluster:await_leader()
  cluster:spawn(write, cluster, bound)
  while true do
    phase(cluster, bound)
    -- In the simulator, a member whose directory was replaced by an older copy
    -- stays down. Stop injecting faults, as another could cost the majority.
    for _, id in ipairs(cluster:members()) do
      if cluster:status(id).code == "rolled_back" then
        return
      end
    end
  end
end

return raft.scenario {
  name = "slow links, slow disks and wrong clocks",
  members = 3, machine = "raft.kv", duration = "2min", concurrency = 2,
  sim_options = { set_back = 1, limits = { snapshot_bytes = 256 * 1024 } },
  workload = workload.append { pause = "300ms", timeout = "30s" },
  nemesis = phases,
}
