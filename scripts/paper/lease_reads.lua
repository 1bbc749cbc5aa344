-- SPDX-License-Identifier: MIT
--
-- Reads by lease, dissertation §6.4.1: leases allow for clock drift.
--
-- The dissertation: a member that answers a heartbeat votes for no other
-- member for some time. During this time, the lease, the leader may answer
-- reads without asking a majority. The leader ends its lease early enough to
-- allow for a configured maximum of clock drift, so reads are safe unless a
-- clock drifts more than that.
-- Look for: an isolated leader answers reads for a while, and stops before its
-- successor is elected, although the old leader's clock is slow and the other
-- clocks are fast.
-- To break it: with --bug lease_ignores_drift, the leader measures the full
-- lease on its slow clock, and returns an old value after the others have
-- written a new value. Or use "stale" reads, which may return old values.

return require "raft".scenario {
  name = "Leases: a leader stops answering before the next one leads",
  members = 3, sim_options = {
    lease_us = 2000000, heartbeat_us = 20000, election_us = 40000,
    election_spread_us = 20000, check_quorum_us = 4000000,
    delay_min_us = 100, delay_max_us = 500,
  },
  run = function(cluster)
    local client, leader = cluster:client(), cluster:await_leader "60s"
    client:propose { "set", "x", 1 }
    cluster:note("the clock of the leader is 5 % slow, those of the others"
      .. " 5 % fast, as was declared; it is cut off")
    for id = 1, 3 do
      cluster:clock(id, { drift = id == leader and "-5%" or "5%" })
    end
    cluster:sleep "3s"
    leader = cluster:await_leader "60s"
    local alone = cluster:client(leader, { only = true })
    assert(alone:query({ "get", "x" }, { read = "lease" }) == 1)
    cluster:partition({ leader }, cluster:others(leader))
    local function read()
      return alone:try("query", { "get", "x" },
        { read = "lease", timeout = "20ms" })
    end
    local answers = 0
    local reader = cluster:spawn(function()
      while read() do
        answers = answers + 1
        cluster:sleep "5ms"
      end
      cluster:note("its lease has expired, and it does not answer")
    end)
    local _, other = cluster:await("to=leader", "10s")
    cluster:client(other):propose { "set", "x", 2 }
    cluster:note("another leader has written x = 2")
    assert(not read(), "an old answer")
    reader:wait()
    assert(answers > 50, "no lease")
  end,
}
