-- SPDX-License-Identifier: MIT
--
-- A single Redis with appendfsync always keeps every acknowledged write when
-- its power fails. Needs redis-server, and runs only with luaraft chaos.

local raft = require "raft"

return raft.scenario {
  name = "Redis loses power", members = 1,
  driver = { "redis", faults = { disk = true } },
  duration = "6s", concurrency = 3,
  workload = raft.workload.register { keys = 20, pause = "10ms" },
  nemesis = raft.nemesis.crash { every = "1500ms", lasts = "100ms" },
}
