-- SPDX-License-Identifier: MIT
--
-- Figure 3, Election Safety (§5.2): at most one leader in a term.
--
-- The paper: each member has one vote in a term and remembers it after a crash,
-- and a leader needs the votes of a majority. Any two majorities share a
-- member, so two candidates cannot both win.
-- Look for: several members are candidates (dotted lines in the picture) in the
-- same term. Each has voted for itself, and answers "already voted for another
-- member" to the others.
-- To break it: with --bug campaign_forgets_vote, a candidate also votes for a
-- rival, so two members can lead in one term. Or set delay_min_us and
-- delay_max_us to 100, so that the first candidate wins before a rival starts.

return require "raft".scenario {
  name = "Figure 3: two candidates, and one leader at most",
  members = 3, sim_options = { -- timeouts are nearly equal, messages are slow
    election_us = 200000, election_spread_us = 20000,
    delay_min_us = 15000, delay_max_us = 15000,
  },
  run = function(cluster)
    for round = 1, 5 do
      cluster:note(("election %d: all timeouts end at nearly the same time")
        :format(round))
      local leader = cluster:await_leader()
      cluster:sleep "100ms"
      cluster:crash(leader)
      cluster:await "to=candidate"
      cluster:restart(leader)
    end

    local leaders = {}
    for _, line in ipairs(cluster:events "raft.role.*to=leader") do
      local term = line:match " t(%d+) "
      assert(not leaders[term], "two leaders in term " .. term)
      leaders[term] = true
    end
    local refused = cluster:events "granted=no.*already voted for another"
    assert(#refused > 0, "no vote was refused")
    cluster:note(("%d votes were refused, because the member had voted")
      :format(#refused))
  end,
}
