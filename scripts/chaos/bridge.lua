-- SPDX-License-Identifier: MIT
--
-- Tests two kinds of partition. A bridge splits the cluster into two halves,
-- and only one member can reach both. In a ring, each member can reach only its
-- neighbours. So some members hear from a leader that others cannot reach.
-- Clients append values to lists, whose contents reveal any reordered writes.

local raft = require "raft"
local nemesis, workload = raft.nemesis, raft.workload

return raft.scenario {
  name = "one member bridges two halves",
  members = 5, machine = "raft.kv", duration = "15s",
  workload = workload.append {},
  nemesis = nemesis.sequence {
    nemesis.partition { kind = "bridge", target = "leader", lasts = "2s" },
    nemesis.partition { kind = "ring", lasts = "2s" },
    nemesis.partition { kind = "bridge", target = "follower", lasts = "1s" },
  },
}
