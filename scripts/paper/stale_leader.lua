-- SPDX-License-Identifier: MIT
--
-- Linearizable reads, dissertation §6.4: a replaced leader must not answer.
--
-- The dissertation: after a read arrives, the leader asks a majority to confirm
-- its leadership, and only then answers the read. A leader that was replaced
-- without its knowledge gets no such confirmation and does not answer.
-- Look for: two members lead at the same time, in different terms (two thick
-- lines in the picture). The read of client 2 gets no answer while the old
-- leader is cut off.
-- To break it: with --bug read_without_round, the old leader answers x = 1
-- after x = 2 was acknowledged to client 1. A query with { read = "stale" }
-- also gets the old value, so the scenario's assertion fails.

return require "raft".scenario {
  name = "A leader that was replaced does not answer reads",
  members = 5, sim_options = { check_quorum = "3s" },
  run = function(cluster)
    local client, old = cluster:client(), cluster:await_leader()
    client:propose { "set", "x", 1 }
    cluster:note("the leader is cut off with one follower, and a client")
    local friend = cluster:others(old)[1]
    local rest = cluster:others(old, friend)
    cluster:partition({ old, friend }, rest)
    cluster:note("the other three elect a new leader")
    local _, new = cluster:await "to=leader"
    cluster:note(("member %d leads the others: x becomes 2"):format(new))
    cluster:client(new, { only = true }):propose { "set", "x", 2 }

    cluster:note("a read at the old leader, which does not know of the new one")
    assert(cluster:status(old).role == "leader")
    local lonely = cluster:client(old, { only = true, timeout = "1s" })
    local ok, value = lonely:try("query", { "get", "x" })
    assert(not ok, "a stale answer: x = " .. tostring(value))

    cluster:note("all are connected, and reads return the latest value")
    cluster:heal()
    cluster:settle()
    assert(client:query { "get", "x" } == 2)
  end,
}
