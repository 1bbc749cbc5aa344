-- SPDX-License-Identifier: MIT
--
-- Members with different priorities become learners or are replaced by spares,
-- amid crashes and partitions. Each change is first requested for an outdated
-- configuration, which the leader must refuse.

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
