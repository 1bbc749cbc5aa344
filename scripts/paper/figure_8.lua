-- SPDX-License-Identifier: MIT
--
-- Figure 8, §5.4.2: an entry of an old term on a majority is not committed.
--
-- The paper: an entry of an earlier term may be on a majority, and yet a member
-- without it can be elected and delete it. So a leader counts replicas only for
-- entries of its own term; committing one also commits older entries.
-- Look for: S3 stores x = 1 in step (c) of the figure (raft.append), and
-- deletes that entry in step (d) (raft.truncate).
-- To break it: --bug commit_old_term commits x = 1, which the next leader S5
-- lacks. Or sleep 300 ms instead of 30 at the end of step (c). S3 then also
-- gets an entry of the leader's own term, and refuses to vote for S5.

return require "raft".scenario {
  name = "Figure 8: an old entry on a majority is not committed yet",
  seed = 127, -- member 1 plays the paper's S1, member 2 plays S2, and so on
  members = 5, sim_options = { -- slow messages, and long terms
    delay_min_us = 20000, delay_max_us = 20000, check_quorum_us = 1000000,
    election_us = 500000, election_spread_us = 900000, checks = 2,
    limits = { append_entries = 1, inflight_messages = 1 },
  },
  run = function(cluster)
    local s1 = cluster:await_leader()
    local s2 = cluster:others(s1)[1]
    cluster:client():propose { "set", "x", 0 }
    cluster:sleep "100ms"
    cluster:note(("(a) S%d writes x = 1, which reaches only S%d")
      :format(s1, s2))
    cluster:partition({ s1, s2 }, cluster:others(s1, s2))
    local client = cluster:client(s1, { only = true, session = false })
    local call = client:start("propose", { "set", "x", 1 })
    cluster:await("raft.append", s2)
    cluster:note(("(b) S%d loses power; a member without x = 1 is elected, and"
      .. " loses power before it has sent its first entry"):format(s1))
    cluster:crash(s1)
    local _, s5 = cluster:await "to=leader"
    local rest = cluster:others(s1, s2, s5)
    local s3, s4 = rest[1], rest[2]
    cluster:partition({ s5 }, { s3, s4 })
    cluster:sleep "30ms" -- S5 syncs its entry, which reaches no follower
    cluster:crash(s5)
    cluster:note(("(c) S%d restarts; S%d or S%d is elected, and copies x = 1 to"
      .. " S%d: a majority, but not committed"):format(s1, s1, s2, s3))
    cluster:heal()
    cluster:partition({ s4 }, { s1, s2, s3 })
    cluster:restart(s1)
    local _, leader = cluster:await "to=leader"
    cluster:await("raft.append", s3)
    cluster:sleep "30ms" -- the leader knows that S3 has stored x = 1
    cluster:note(("(d) S%d loses power and S%d restarts; S%d and S%d vote for"
      .. " S%d: its log is newer"):format(leader, s5, s3, s4, s5))
    cluster:crash(leader)
    cluster:heal()
    cluster:partition({ s1, s2 }, cluster:others(s1, s2))
    cluster:restart(s5)
    cluster:await("to=leader", s5)
    cluster:note(("S%d deletes x = 1, which was never acknowledged"):format(s3))
    cluster:await("raft.truncate", s3)
    cluster:note("a read returns the old value, x = 0")
    assert(not call:try())
    assert(cluster:client():query { "get", "x" } == 0)
  end,
}
