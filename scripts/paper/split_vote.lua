-- SPDX-License-Identifier: MIT
--
-- Split votes, §5.2: elections without a winner, and why there are few.
--
-- The paper: if several members become candidates at once, the votes are
-- split, and the term ends without a leader. Each member chooses a new random
-- election timeout, so that soon one of them starts before the others.
-- Look for: the terms increase while no member leads (no line in the picture is
-- thick), because each candidate votes for itself and refuses the others.
-- To break it: set election_spread_us = 2000. The timeouts are then almost
-- equal, so the votes keep splitting, and no leader is elected in time.

return require "raft".scenario {
  name = "Split votes: no winner until timeouts differ",
  seed = 3, -- chosen because its first elections have no winner
  members = 4, sim_options = { -- an even number, so that votes split easily
    election_us = 150000, election_spread_us = 100000,
    delay_min_us = 30000, delay_max_us = 30000,
  },
  run = function(cluster)
    cluster:note("four members start at once, and messages are slow: there"
      .. " are several candidates")
    local began, leader = cluster:now(), cluster:await_leader "20s"
    local term = cluster:status(leader).term
    cluster:note(("member %d leads in term %d, after %.1f s: %d terms had no"
      .. " leader"):format(leader, term, (cluster:now() - began) / 1e6,
        term - 2))

    cluster:network { delay = "1ms" }
    cluster:sleep "1s"
    cluster:note("the same with fast messages: the first candidate wins"
      .. " before the others start")
    leader = cluster:await_leader()
    term = cluster:status(leader).term
    cluster:crash(leader)
    local _, next_one = cluster:await "to=leader"
    assert(cluster:status(next_one).term <= term + 3)
    cluster:client():propose { "set", "x", 1 }
  end,
}
