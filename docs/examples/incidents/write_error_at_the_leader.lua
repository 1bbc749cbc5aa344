-- SPDX-License-Identifier: MIT
-- A write to the leader's log fails during a commit. The member restarts and
-- leads again, and must then serve, with the command applied exactly once.
-- Source: github.com/tikv/tikv/issues/6224
local raft = require "raft"

return raft.scenario { run = function(cluster)
  local client = cluster:client { timeout = "30s" }
  client:propose { "add", "x", 1 }
  local leader = cluster:await_leader()
  cluster:disk(leader, { fail = true })
  assert(client:propose { "add", "x", 1 } == 2)
  assert(cluster:wait_until(function() return cluster:status(leader).code end))
  cluster:restart(leader)
  cluster:transfer(leader)
  assert(client:propose { "add", "x", 1 } == 3)
  assert(cluster:leader() == leader)
end }
