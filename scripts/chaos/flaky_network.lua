-- SPDX-License-Identifier: MIT
--
-- Messages are lost, delayed, duplicated, reordered and corrupted, with
-- several of these faults at a time, and connections are closed. Clients use a
-- replicated queue, and the run fails if an element is dequeued twice or is
-- lost.

local raft = require "raft"
local nemesis, workload = raft.nemesis, raft.workload

local function flaky(kind, amount)
  return nemesis.stagger("1s", nemesis.network {
    kind = kind, amount = amount, lasts = { "500ms", "3s" },
  })
end

return raft.scenario {
  name = "an unreliable network",
  members = 3, machine = "raft.machines.queue", duration = "15s",
  workload = workload.queue {},
  nemesis = nemesis.all {
    flaky("loss", "10%"), flaky("duplicate", "20%"), flaky("reorder", "30%"),
    flaky("delay", "80ms"), flaky("corrupt", "2%"),
    nemesis.reset { every = "500ms" },
  },
}
