-- SPDX-License-Identifier: MIT
--
-- The leader is cut off every 1.5 s, and the others elect a new one. Writes
-- that the old leader still accepts must never be acknowledged. Clients use
-- compare-and-set, which reveals writes that are lost and overwritten values
-- that reappear.

local raft = require "raft"
local nemesis, workload = raft.nemesis, raft.workload

return raft.scenario {
  name = "the leader is cut off, again and again",
  members = 5, machine = "raft.kv", duration = "15s",
  workload = workload.cas_register {},
  nemesis = nemesis.partition {
    kind = "isolate", target = "leader", every = "1500ms",
    lasts = { "200ms", "1200ms" },
  },
}
