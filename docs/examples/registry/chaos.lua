-- SPDX-License-Identifier: MIT
-- chaos.lua - luaraft chaos chaos.lua: the whole program under faults.
local raft = require "raft"
local nemesis = raft.nemesis

return raft.scenario {
  driver = require "driver", members = 3, duration = "10s",
  workload = raft.workload.set { pause = "50ms",
    promises = { "no-lost-writes", "replicas-agree" } },
  nemesis = nemesis.mix { nemesis.kill { target = "leader" },
    nemesis.partition { kind = "isolate", target = "leader" }, every = "2s" },
}
