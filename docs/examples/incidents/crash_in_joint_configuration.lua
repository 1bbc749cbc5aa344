-- SPDX-License-Identifier: MIT
-- The leader dies between the joint configuration and the final one, so its
-- successor must finish the change. Slow answers leave time to strike there.
-- Source: github.com/etcd-io/etcd/issues/12136
local raft = require "raft"

return raft.scenario { sim_options = { spares = 2 },
  run = function(cluster)
    local leader = cluster:await_leader()
    cluster:slow_link(cluster:others(leader), leader, "150ms")
    cluster:set_members({ 1, 2, 3, 4, 5 }, {}, { wait = false })
    cluster:await_moment("joint_configuration", leader)
    cluster:sleep "30ms" -- the followers have it, but it is not committed
    assert(#cluster:status(leader).outgoing == 3)
    cluster:crash(leader)
    local successor = cluster:await_moment "leader"
    cluster:await_moment("configuration_committed", successor)
    local status = cluster:status(successor)
    assert(#status.voters == 5 and #status.outgoing == 0)
  end }
