-- SPDX-License-Identifier: MIT
--
-- Figure 4, §5.1, §5.2: the roles, and the changes between them.
--
-- The paper: all members start as followers. A follower without messages from
-- a leader becomes a candidate; with the votes of a majority it leads; a
-- member that receives a higher term becomes a follower. (In luaraft a follower
-- first becomes a pre-candidate, which asks whether it would be elected:
-- dissertation §9.6.)
-- Look for: in the picture, one member's line goes from thin (follower) to
-- thick (leader) and back.
-- To break it: with --bug late_step_down, the leader receives the higher term
-- but stays leader. Or sleep 10 ms instead of waiting for "to=leader", which is
-- too short for the others to elect a new leader.

return require "raft".scenario {
  name = "Figure 4: a member goes through all roles",
  members = 3, sim_options = { check_quorum = "5s" },
  run = function(cluster)
    cluster:note("all are followers, until one times out and is elected")
    local leader = cluster:await_leader()
    for _, role in ipairs { "pre_candidate", "candidate", "leader" } do
      local seen = #cluster:events("raft.role.*to=" .. role)
      assert(seen > 0, "no member was a " .. role)
    end
    local term = cluster:status(leader).term

    cluster:note(("leader %d is suspended, and the others elect a new one")
      :format(leader))
    cluster:pause(leader)
    cluster:await "to=leader"
    cluster:note("the first one continues, and still acts as leader")
    cluster:resume(leader)
    assert(cluster:status(leader).role == "leader")
    cluster:note("it receives the higher term, and is a follower again")
    cluster:await("to=follower.*received a higher term", leader, "5s")
    assert(cluster:status(leader).role == "follower")
    assert(cluster:status(leader).term > term)
  end,
}
