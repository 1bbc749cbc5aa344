-- SPDX-License-Identifier: MIT
-- The leader's clock runs at half the speed, and a partition leaves it in the
-- minority. The majority must elect another leader, and the old one step down.
-- Source: github.com/pingcap/tidb/issues/10576
local raft = require "raft"

return raft.scenario { members = 5, run = function(cluster)
  local slow = cluster:await_leader()
  local minority = { slow, cluster:others(slow)[1] }
  cluster:clock(slow, { drift = "-50%" })
  cluster:partition(minority, cluster:others(minority))
  cluster:client { timeout = "30s" }:propose { "set", "x", 1 }
  assert(cluster:wait_until(function()
    return cluster:status(slow).role ~= "leader"
  end))
  cluster:heal()
  assert(cluster:client(slow, { timeout = "30s" }):query { "get", "x" } == 1)
end }
