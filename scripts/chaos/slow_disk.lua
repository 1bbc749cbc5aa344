-- SPDX-License-Identifier: MIT
--
-- A disk, usually the leader's, becomes slow, becomes full, or fails a sync.
-- Clients add to a counter, whose value reveals additions that were lost or
-- applied twice. A member whose sync fails must stop, because the state of its
-- disk is unknown.

local raft = require "raft"
local nemesis, workload = raft.nemesis, raft.workload

return raft.scenario {
  name = "slow, full and failing disks",
  members = 3, machine = "raft.kv", duration = "15s",
  workload = workload.counter {},
  nemesis = nemesis.mix {
    nemesis.disk { kind = "slow", by = "150ms", lasts = { "1s", "2s" } },
    nemesis.disk { kind = "full", left = "2KiB" },
    nemesis.disk { kind = "fail_sync" },
    weights = { 3, 1, 1 }, every = { "300ms", "1500ms" },
  },
}
