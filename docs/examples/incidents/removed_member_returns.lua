-- SPDX-License-Identifier: MIT
-- A member is removed while it is cut off, and comes back without knowing it.
-- Its requests for votes must not depose the leader.
-- Source: github.com/etcd-io/etcd/issues/796
local raft = require "raft"

return raft.scenario { members = 5, run = function(cluster)
  local leader = cluster:await_leader()
  local gone, term = cluster:others(leader)[1], cluster:status(leader).term
  cluster:partition({ gone }, cluster:others(gone))
  cluster:set_members(cluster:others(gone))
  cluster:sleep "3s"
  assert(#cluster:status(leader).voters == 4)
  assert(#cluster:status(gone).voters == 5, "it knows already")
  cluster:heal()
  cluster:sleep "3s"
  cluster:client(leader):propose { "set", "x", 1 }
  assert(cluster:status(leader).term == term, "there was an election")
end }
