-- SPDX-License-Identifier: MIT
--
-- Changes the membership during crashes and partitions: voters become learners
-- for a while, or are replaced by spares (members that are not in the cluster
-- yet). The members have different priorities. Each change is first requested
-- with the index of an outdated configuration (wrong_expected), and the leader
-- must refuse that request.

local raft = require "raft"
local nemesis, workload = raft.nemesis, raft.workload

return raft.scenario {
  name = "changing members",
  members = 3, machine = "raft.kv", duration = "20s",
  sim_options = { spares = 2, priorities = 1, wrong_expected = 1,
    limits = { snapshot_bytes = 16384, retained_entries = 4 } },
  workload = workload.append { read = "follower" },
  nemesis = nemesis.all {
    nemesis.mix {
      nemesis.membership { kind = "vote" },
      nemesis.membership { kind = "replace" },
      nemesis.transfer {}, weights = { 3, 1, 1 }, every = "1s",
    },
    nemesis.mix {
      nemesis.crash {}, nemesis.partition { kind = "isolate" }, every = "1s",
    },
  },
}
