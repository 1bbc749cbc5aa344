-- SPDX-License-Identifier: MIT
--
-- ZooKeeper answers a plain read from one member's own state, so this scenario
-- must fail: a member that is cut off returns old values until it notices.
-- Needs ZooKeeper, and runs only with luaraft chaos.

local raft = require "raft"

return raft.scenario {
  name = "plain reads in ZooKeeper", members = 3,
  driver = { "zookeeper", options = { reads = "local" },
             faults = { network = true } },
  duration = "10s", concurrency = 9,
  -- Writes are rare, since a client at that member waits from its first one on.
  workload = raft.workload.register { keys = 1, pause = "20ms",
    mix = { read = 20, write = 1 } },
  nemesis = raft.nemesis.partition { kind = "isolate", target = "follower",
    every = "2s", lasts = "800ms" },
}
