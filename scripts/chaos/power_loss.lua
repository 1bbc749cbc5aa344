-- SPDX-License-Identifier: MIT
--
-- One member or all members lose power, and any part of the unsynced data may
-- survive. At the end a set must have all elements whose addition was
-- acknowledged. Elements go missing if a member acknowledges a write before it
-- is synced.

local raft = require "raft"
local nemesis, workload = raft.nemesis, raft.workload

return raft.scenario {
  name = "power failures of one member or all",
  members = 3, machine = "raft.machines.set", duration = "15s",
  workload = workload.set { pause = "30ms" },
  nemesis = nemesis.mix {
    nemesis.crash { lasts = { "50ms", "800ms" } },
    nemesis.crash_all { lasts = "300ms" },
    weights = { 4, 1 }, every = { "200ms", "1500ms" },
  },
}
