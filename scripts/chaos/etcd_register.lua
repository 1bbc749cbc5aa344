-- SPDX-License-Identifier: MIT
--
-- An etcd register with read, write and compare-and-set stays linearizable
-- while members are killed, suspended and cut off from each other. Needs etcd,
-- and runs only with luaraft chaos.

local raft = require "raft"
local nemesis = raft.nemesis

return raft.scenario {
  name = "a register in etcd", members = 3, driver = "etcd",
  duration = "15s", concurrency = 4,
  workload = raft.workload.cas_register { keys = 2, pause = "30ms" },
  nemesis = nemesis.during("3s", "14s", nemesis.mix {
    nemesis.kill { target = "random", lasts = "1s" },
    nemesis.pause { target = "random", lasts = "1s" },
    nemesis.partition { kind = "random", lasts = "2s" },
    every = { "500ms", "3s" } }),
}
