-- SPDX-License-Identifier: MIT
--
-- Tests extremes: the log keeps one entry behind a snapshot, snapshots have
-- several blocks, answers arrive after the leader has forgotten their heartbeat
-- (it tracks 16 for leases), senders are forged, and all members restart with
-- clocks that are behind. The simulator's profile "extremes" is similar.
--
-- Real processes can only run a few faults per minute, too few to reach these
-- situations by chance. So each phase sets up one of them.

local raft = require "raft"

local KEYS, VALUE_BYTES = 24, 12000

-- A lagging follower needs a large snapshot, whose blocks arrive out of order.
local function send_large_snapshot(cluster, client)
  local follower = cluster:random(cluster:others(cluster:await_leader()))
  local function value_of(key)
    return (("%d/%02d;"):format(follower, key)):rep(VALUE_BYTES / 5)
  end
  cluster:crash(follower)
  for key = 1, KEYS do
    client:propose { "set", "large" .. key, value_of(key) }
  end
  cluster:snapshot(cluster:await_leader())
  cluster:network { reorder = "30%" }
  cluster:restart(follower)
  cluster:sleep "2s"
  cluster:network { reorder = false }
  local reader = cluster:client(follower, { only = true, timeout = "1min" })
  for key = 1, KEYS do
    assert(reader:query({ "get", "large" .. key }, { read = "follower" })
      == value_of(key), "a follower has installed a wrong state")
  end
end

-- Writes through the other members, then tries a lease read at the old leader.
local function read_after_successor(cluster, old)
  local others = cluster:others(old)
  cluster:cut(old, others)
  cluster:wait_until(function () return (cluster:leader() or old) ~= old end)
  local count = cluster:client(cluster:await_leader(), { timeout = "1min" })
    :propose { "add", "leaders", 1 }
  local ok, seen = cluster:client(old, { only = true, timeout = "300ms" })
    :try("query", { "get", "leaders" }, { read = "lease" })
  assert(not ok or seen == count, "a lease read has missed a write")
  cluster:mend(old, others)
end

-- Delays heartbeat answers so that they arrive after the leader is replaced.
local function delay_answers(cluster)
  local old = cluster:await_leader()
  cluster:slow_link(cluster:others(old), old, "3s")
  cluster:sleep "3s"
  read_after_successor(cluster, old)
  cluster:slow_link(cluster:others(old), old, false)
  cluster:sleep "3s"
end

-- Voters restart within a lease that they have acknowledged.
local function restart_voters(cluster)
  local old = cluster:await_leader()
  for _, id in ipairs(cluster:others(old)) do
    cluster:kill(id)
    cluster:restart(id)
  end
  read_after_successor(cluster, old)
end

local function restart_in_the_past(cluster, client)
  local before = client:propose { "time" }
  for _, id in ipairs(cluster:members()) do
    cluster:crash(id)
    cluster:clock(id, { jump = "-1min" })
  end
  for _, id in ipairs(cluster:members()) do
    cluster:restart(id)
  end
  assert(client:propose { "time" } > before, "entry.time has gone back")
end

local PHASES = { send_large_snapshot, delay_answers, restart_voters,
  restart_in_the_past }

local phases = {}

function phases.run(_, cluster)
  local client, at = cluster:client { timeout = "1min" }, cluster:random(4)
  while true do
    client:propose { "time" }
    cluster:sleep "500ms"
    at = at % #PHASES + 1
    PHASES[at](cluster, client)
  end
end

return raft.scenario {
  name = "values at the ends of their ranges",
  members = 3, machine = "../machines/timed_kv.lua", duration = "25s",
  sim_options = { lease = "2s", election_timeout = "250ms",
    check_quorum = "8s", forge_every = 50,
    limits = { retained_entries = 1, snapshot_bytes = 65536 } },
  workload = raft.workload.register { read = "lease" },
  nemesis = phases,
}
