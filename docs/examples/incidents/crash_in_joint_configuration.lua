-- SPDX-License-Identifier: MIT
-- The leader dies between the joint configuration and the final one, so its
-- successor must finish the change.
-- Source: github.com/etcd-io/etcd/issues/12136
local raft = require "raft"

return raft.scenario { defaults = "1.9", sim_options = { spares = 2 },
  run = function(cluster)
    local leader = cluster:await_leader()
    local heir = cluster:others(leader)[1]
    cluster:disk(heir, { slow = "100ms" }) -- so that real members stay joint
    cluster:set_members({ heir, 4, 5 }, {}, { wait = false })
    cluster:await_moment("joint_configuration", leader)
    assert(cluster:wait_until(function()
      return #cluster:status(heir).outgoing > 0
    end))
    cluster:crash(leader)
    local successor = cluster:await_moment "configuration_committed"
    assert(successor ~= leader)
    assert(table.concat(cluster:status(successor).voters) == heir .. "45")
  end }
