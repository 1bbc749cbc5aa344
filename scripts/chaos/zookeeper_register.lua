-- SPDX-License-Identifier: MIT
--
-- A ZooKeeper register stays linearizable if each read follows a request to a
-- quorum, while members lose power, are suspended and are cut off. Needs
-- ZooKeeper, and runs only with luaraft chaos.

local raft = require "raft"
local nemesis = raft.nemesis

return raft.scenario {
  name = "a register in ZooKeeper", members = 3,
  driver = { "zookeeper", faults = { disk = true, network = true } },
  duration = "20s", concurrency = 4,
  workload = raft.workload.cas_register { keys = 2, pause = "30ms" },
  nemesis = nemesis.mix {
    nemesis.crash { target = "leader", lasts = "1s" },
    nemesis.pause { target = "random", lasts = "1s" },
    nemesis.partition { kind = "random", lasts = "2s" },
    every = { "2s", "5s" } },
}
