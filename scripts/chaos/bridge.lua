-- SPDX-License-Identifier: MIT
--
-- First only one member is connected to both halves of the cluster, then each
-- member is connected only to its neighbours in a ring. So some members receive
-- messages of a leader that others cannot reach. Clients append values to
-- lists, whose contents reveal any reordering of writes.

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
