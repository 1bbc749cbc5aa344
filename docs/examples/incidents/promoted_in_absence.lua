-- SPDX-License-Identifier: MIT
-- A learner is promoted while it is cut off. Then the leader dies, and the next
-- one needs the vote of a member that still takes itself for a learner.
-- Source: github.com/etcd-io/etcd/pull/10998
-- It fails with the known bug learner_refuses (see luaraft bugs).
local raft = require "raft"

return raft.scenario { run = function(cluster)
  local leader = cluster:await_leader()
  local other, learner = cluster:others(leader)[1], cluster:others(leader)[2]
  cluster:set_members({ leader, other }, { learner })
  cluster:settle()
  cluster:partition({ learner }, { leader, other })
  cluster:set_members { leader, other, learner }
  cluster:kill(leader)
  assert(cluster:status(learner).learners[1] == learner, "it knows already")
  cluster:join({ learner }, { leader, other })
  cluster:client { timeout = "30s" }:propose { "set", "x", 1 }
  assert(cluster:leader() == other)
end }
