-- SPDX-License-Identifier: MIT
--
-- Tests extreme situations, like the simulator's profile "extremes". Compaction
-- keeps only one of the log entries that a snapshot covers. Snapshots are so
-- large that they are sent in several blocks. Answers to a heartbeat arrive too
-- late to extend the lease, because the leader remembers the send times of only
-- its last 16 heartbeats. Messages name a false sender. All members restart
-- with clocks that were set back.
--
-- A run with real processes has only a few faults per minute, too few to reach
-- these situations by chance. So each function in PHASES creates one situation
-- on purpose.

local raft = require "raft"

local KEYS, VALUE_BYTES = 24, 12000

-- Makes a follower lag so far that it needs a large snapshot, reorders the
-- snapshot's blocks, and checks the state that the follower installs.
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

-- Cuts off the leader 'old', waits for its successor, and writes through the
-- successor. A lease read at 'old' must then fail or return the new value.
local function read_after_successor(cluster, old)
  local others = cluster:others(old)
  cluster:cut(old, others)
  assert(cluster:wait_until(function ()
    return (cluster:leader() or old) ~= old
  end))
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

-- Restarts the followers while the leader's lease is valid. They must not elect
-- a new leader before that lease ends.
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
