-- SPDX-License-Identifier: MIT
--
-- etcd answers a serializable read from one member's own state, so this
-- scenario must fail: a member that is cut off returns old values. Needs etcd,
-- and runs only with luaraft chaos.

local raft = require "raft"

return raft.scenario {
  name = "serializable reads in etcd", members = 3,
  driver = { "etcd", options = { reads = "serializable" } },
  duration = "4s", concurrency = 6,
  workload = raft.workload.register { keys = 1, pause = "20ms",
    mix = { read = 8, write = 1 }, timeout = "500ms" },
  nemesis = raft.nemesis.partition { kind = "isolate", target = "follower",
    every = "500ms", lasts = "1s" },
}
