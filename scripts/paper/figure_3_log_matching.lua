-- SPDX-License-Identifier: MIT
--
-- Figure 3, Log Matching (§5.3): if two logs have an entry with the same index
-- and term, they are equal up to that entry.
--
-- The paper: a term has one leader, which creates at most one entry per index;
-- and a follower refuses AppendEntries unless it has the entry before the new
-- ones. By induction, logs that share an entry also share all earlier entries.
-- Look for: a follower rejects appends ("rejected=yes") until the leader has
-- gone back to an entry that matches. The follower then deletes its later
-- entries (raft.truncate).
-- To break it: with --bug ack_own_last, a follower acknowledges its whole log,
-- including entries that it has not compared with the leader's. Or leave out
-- tail(first, …), so that the first leader has no entries to delete.

return require "raft".scenario {
  name = "Figure 3: logs that match at an index match before it",
  members = 5, sim_options = { limits = { append_entries = 2 } },
  run = function(cluster)
    local function tail(leader, key, count) -- adds uncommitted entries
      local client = cluster:client(leader, { only = true, session = false })
      for i = 1, count do
        client:start("propose", { "set", key, i })
      end
    end
    local first = cluster:await_leader()
    cluster:client():propose { "set", "x", 1 }
    cluster:note("the leader is cut off with one follower, and writes")
    local friend = cluster:others(first)[1]
    cluster:partition({ first, friend }, cluster:others(first, friend))
    tail(first, "first", 7)

    cluster:note("the other three elect a leader of the next term; it writes"
      .. " at the same indexes")
    local _, second = cluster:await "to=leader"
    local client = cluster:client(second, { only = true })
    for i = 2, 5 do
      client:propose { "set", "x", i }
    end

    cluster:note("all are connected: two logs differ from the other three and"
      .. " are truncated where the difference begins")
    cluster:heal()
    cluster:await("raft.truncate")
    cluster:settle()
    local last = cluster:status(second).last
    for _, id in ipairs(cluster:members()) do
      assert(cluster:status(id).last == last)
    end
    assert(client:query { "get", "first" } == nil)
  end,
}
