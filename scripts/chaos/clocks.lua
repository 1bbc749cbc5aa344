-- SPDX-License-Identifier: MIT
--
-- Wall clocks jump, differ and oscillate, and processes are suspended. The
-- cluster must not depend on wall clocks: the clients' reads and writes must
-- stay linearizable, and the timestamps of log entries must never decrease.

local raft = require "raft"
local nemesis, workload = raft.nemesis, raft.workload

return raft.scenario {
  name = "wrong clocks",
  members = 3, machine = "raft.kv", duration = "15s",
  workload = workload.register {},
  nemesis = nemesis.all {
    nemesis.mix {
      nemesis.clock { kind = "jump", by = "1h" },
      nemesis.clock { kind = "skew", by = "20s" },
      nemesis.clock { kind = "strobe", by = "500ms", lasts = "1s" },
      every = "400ms",
    },
    nemesis.pause { target = "leader", every = "3s", lasts = "1s" },
  },
}
