-- SPDX-License-Identifier: MIT
--
-- Pre-vote, dissertation §9.6: a member that reconnects does not disturb
-- others.
--
-- The dissertation: a member that is cut off would increase its term again and
-- again, and would end the leader's term when it reconnects. So a member first
-- asks the others whether they would elect it (a pre-vote), without increasing
-- its term.
-- Look for: the isolated member stays a pre-candidate (a dashed line in the
-- picture), and its term does not increase. At the end, only that member and
-- one member with a higher term are running, and they still elect a leader.
-- To break it: with --bug pre_vote_stale_term, a voter grants the pre-vote with
-- its own, older term. The candidate ignores that answer as outdated, so no
-- member is elected.

return require "raft".scenario {
  name = "Pre-vote: a member reconnects without a new election",
  members = 3,
  run = function(cluster)
    local leader = cluster:await_leader()
    local alone, other = cluster:others(leader)[1], cluster:others(leader)[2]
    cluster:sleep "200ms"
    local term = cluster:status(leader).term
    cluster:note(("member %d is cut off, and requests pre-votes")
      :format(alone))
    cluster:partition({ alone }, { leader, other })
    cluster:sleep "3s"
    assert(cluster:status(alone).term == term, "its term has risen")
    assert(#cluster:events "to=pre_candidate" >= 2)

    cluster:note("meanwhile the others elect a new leader in a higher term")
    cluster:kill(leader)
    cluster:sleep "1s"
    cluster:restart(leader)
    local _, second = cluster:await "to=leader"
    assert(cluster:status(second).term > term)
    cluster:note("the leader loses power; one member of the new term and one"
      .. " of the old are left, and each needs the other's vote")
    cluster:sleep "200ms"
    cluster:crash(second)
    cluster:heal()
    cluster:note("one of them is elected in spite of the old term")
    cluster:await_leader "5s"
    cluster:note("the cluster takes writes again")
    cluster:client():propose { "set", "x", 1 }
  end,
}
