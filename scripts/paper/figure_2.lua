-- SPDX-License-Identifier: MIT
--
-- Figure 2, §5: a run that uses each rule of the paper's summary of Raft.
--
-- The paper: terms only increase; a member votes for the first candidate whose
-- log is at least as up to date as its own; AppendEntries is accepted if the
-- previous entry matches, deletes conflicting entries, and carries the leader's
-- commit index; a follower commits only entries that it knows to match the
-- leader's log.
-- Look for: when the old leader reconnects, the new leader's commit index
-- covers indexes at which the two logs conflict. The old leader answers
-- "rejected", and commits nothing until its conflicting entries are deleted.
-- To break it: --bug commit_past_match commits the conflicting entries. Or
-- leave out the writes to the isolated leader. The logs then do not conflict,
-- and the scenario waits in vain for raft.truncate.

return require "raft".scenario {
  name = "Figure 2: each rule is applied once",
  members = 3,
  run = function(cluster)
    local old = cluster:await_leader()
    local others = cluster:others(old)
    cluster:note("the leader appends an entry, stores it on a majority,"
      .. " commits it, and answers")
    assert(cluster:client():propose { "set", "x", 1 } == nil)
    cluster:sleep "100ms"

    cluster:note("the leader is cut off; its new entries reach no member")
    cluster:partition({ old }, others)
    local lonely = cluster:client(old, { only = true, session = false })
    for i = 1, 5 do
      lonely:start("propose", { "set", "lonely", i })
    end

    cluster:note("the others receive nothing from it, elect a leader in a new"
      .. " term, and serve")
    local _, leader = cluster:await "to=leader"
    local client = cluster:client(leader, { only = true })
    for i = 2, 6 do
      client:propose { "set", "x", i }
    end

    cluster:note("the old leader receives the new term and becomes a follower;"
      .. " its conflicting entries are deleted")
    cluster:heal()
    cluster:await("raft.truncate", old)
    cluster:settle()
    assert(client:query { "get", "lonely" } == nil)
    assert(client:query { "get", "x" } == 6)
  end,
}
