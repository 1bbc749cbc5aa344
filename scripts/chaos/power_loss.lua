-- SPDX-License-Identifier: MIT
--
-- One member or all members lose power, and any part of the unsynced data may
-- survive. Clients add elements to a replicated set. At the end the set must
-- have all elements whose addition was acknowledged. Elements would go missing
-- if a member acknowledged a write before syncing it.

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
