-- SPDX-License-Identifier: MIT
--
-- The faults of diverge.lua and rejoin.lua. Two majorities acknowledge messages
-- in turn, and their only common member forgets its messages in between.

-- Returns a nemesis in which forget(cluster, id) takes that member's messages.
local function two_majorities(forget)
  return { run = function(_, cluster)
    cluster:sleep "2s"
    local leader = cluster:await_leader "20s"
    local followers = cluster:others(leader)
    local common, behind = followers[1], followers[2]
    cluster:kill(behind)
    cluster:sleep "6s"
    forget(cluster, common)
    cluster:pause(leader)
    cluster:restart(behind)
    cluster:sleep "20s" -- NATS may need two elections, of up to 9 s each
    cluster:resume(leader)
  end }
end

return {
  power_loss = two_majorities(function(cluster, id)
    cluster:crash(id)
    cluster:restart(id)
  end),

  rejoin = two_majorities(function(cluster, id)
    assert(cluster:set_members(cluster:others(id), {}, { wait = false }))
    cluster:await("sim.kill", id, "30s") -- the removal has been confirmed
    assert(cluster:set_members(cluster:members(), {}, { wait = false }))
  end),
}
