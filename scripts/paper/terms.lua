-- SPDX-License-Identifier: MIT
--
-- Terms, §5.1: a logical clock, and messages from the past.
--
-- The paper: each election begins a new term, and every message carries its
-- sender's term. A member that sees a higher term adopts it. A member refuses
-- requests from earlier terms, and ignores responses from earlier terms.
-- Look for: messages are delayed by up to 400 ms (the option reorder of
-- cluster:network). Some arrive in a later term, and their receivers ignore
-- them.
-- To break it: with --seeds 1..100 --bug stale_ack, a leader counts an
-- acknowledgement from an earlier term. Or set reorder = false, so that hardly
-- any vote arrives late.

return require "raft".scenario {
  name = "Terms: late messages are ignored",
  members = 5, sim_options = { -- many members become candidates at once
    election_us = 100000, election_spread_us = 60000,
    check_quorum_us = 100000, heartbeat_us = 30000,
  },
  run = function(cluster)
    cluster:await_leader()
    for round = 1, 6 do
      cluster:note(("round %d: four of ten messages may arrive late")
        :format(round))
      cluster:network { reorder = "40%", reorder_by = "400ms",
        delay = { "2ms", "30ms" } }
      local leader = cluster:leader()
      if leader then
        cluster:crash(leader)
      end
      cluster:sleep "2s"
      cluster:network { reorder = false, delay = false }
      if leader then
        cluster:restart(leader)
      end
      cluster:await_leader()
    end

    local late, terms = 0, {}
    for _, line in ipairs(cluster:events "raft.receive kind=vote_result") do
      local own, of = line:match " t(%d+) .* term=(%d+)"
      late = late + (tonumber(of) < tonumber(own) and 1 or 0)
    end
    for _, line in ipairs(cluster:events "to=leader") do
      local term = line:match " t(%d+) "
      assert(not terms[term], "two leaders in term " .. term)
      terms[term] = true
    end
    cluster:note(("%d votes arrived after their term"):format(late))
    assert(late > 0, "no vote was late")
  end,
}
