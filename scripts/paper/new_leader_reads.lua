-- SPDX-License-Identifier: MIT
--
-- Linearizable reads, dissertation §6.4: a new leader must not answer at once.
--
-- The dissertation: a new leader has all committed entries (Figure 3), but
-- does not know which entries are committed. The leader knows that only after
-- it has committed an entry of its own term. So it appends an empty entry when
-- its term begins, and delays reads until that entry is committed.
-- Look for: client 2 reads right after the election. It gets its answer only
-- after the new leader's commit index (c5, c6, … in the picture) has advanced.
-- To break it: with --bug read_before_noop, the leader answers too early, with
-- the old value of x. A query with { read = "stale" } also gets the old value.

return require "raft".scenario {
  name = "A new leader commits an entry before it answers reads",
  members = 3, sim_options = { delay_min_us = 20000, delay_max_us = 20000,
    election_us = 300000, election_spread_us = 600000,
    heartbeat_us = 100000 },
  run = function(cluster)
    local client, old = cluster:client(), cluster:await_leader()
    client:propose { "set", "x", 1 }
    cluster:sleep "200ms"
    cluster:note("x becomes 2; the client has the answer before the followers"
      .. " know that it is committed")
    local call = client:start("propose", { "set", "x", 2 })
    cluster:await("raft.commit", old)
    cluster:partition({ old }, cluster:others(old))
    call:wait()

    cluster:note("the leader is cut off, and a member with x = 2 is elected")
    local _, new = cluster:await "to=leader"
    cluster:note(("member %d answers a read only after it has committed its own"
      .. " empty entry, and x = 2 before it"):format(new))
    for _, id in ipairs(cluster:members()) do
      cluster:disk(id, { slow = "200ms" }) -- delays the leader's no-op
    end
    local reader = cluster:client(new, { only = true })
    local committed = cluster:status(new).commit
    local value = reader:query { "get", "x" }
    assert(value == 2, "an old answer: x = " .. tostring(value))
    assert(cluster:status(new).commit >= committed + 2)
  end,
}
