-- SPDX-License-Identifier: MIT
--
-- Disruptive servers, dissertation §4.2.3: a member that receives nothing, but
-- whose messages arrive, must not make a working leader step down.
--
-- The dissertation: such a member, or a removed one, times out and requests
-- votes in higher and higher terms. To protect the leader, a member that has
-- received a message from a leader within the minimum election timeout refuses
-- to vote, and keeps its term.
-- Look for: one member keeps requesting pre-votes, and the others answer "the
-- leader is alive". No member's term changes.
-- To break it: with --bug leader_votes, the leader itself grants the pre-vote.
-- Or block both directions with cluster:partition({ deaf },
-- cluster:others(deaf)), so that no vote request arrives.

return require "raft".scenario {
  name = "A deaf member does not disturb the leader",
  members = 3,
  run = function(cluster)
    local client, leader = cluster:client(), cluster:await_leader()
    client:propose { "set", "x", 0 }
    cluster:sleep "300ms"
    local term = cluster:status(leader).term
    local deaf = cluster:others(leader)[1]

    cluster:note(("member %d receives nothing, but the others receive its"
      .. " messages"):format(deaf))
    cluster:cut(cluster:others(deaf), deaf)
    for i = 1, 10 do
      client:propose { "set", "x", i }
      cluster:sleep "300ms"
    end
    cluster:note("three seconds later leader and term are unchanged")
    assert(cluster:leader() == leader, "the leader was brought down")
    assert(cluster:status(leader).term == term)
    local asked = cluster:events "granted=no.*the leader is alive"
    assert(#asked >= 4, "no vote was requested")

    for _ = 1, 3 do
      cluster:note("it is connected again just when it requests votes: the"
        .. " leader refuses, too")
      cluster:await("raft.send kind=pre_vote ", deaf)
      cluster:heal()
      cluster:sleep "100ms"
      assert(cluster:leader() == leader, "the leader was brought down")
      assert(cluster:status(deaf).term == term)
      cluster:cut(cluster:others(deaf), deaf)
    end
    cluster:settle()
    assert(cluster:leader() == leader)
  end,
}
