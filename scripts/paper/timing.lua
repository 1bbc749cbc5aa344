-- SPDX-License-Identifier: MIT
--
-- The timing requirement, §5.6: the election timeout must be far above the
-- broadcast time, and far below the time between failures.
--
-- The paper: safety never depends on time, but availability does: votes must
-- arrive before the election timeouts of candidates end, and a leader must run
-- longer than it takes to elect one.
-- Look for: while messages are slow, members campaign (dashed or dotted lines
-- in the picture), but none wins, because each answer arrives too late.
-- To break it: use delay = "100ms" instead of "600ms". Members raise their
-- election timeout on slow links, up to 800 ms, which is enough for a delay of
-- 100 ms. So a leader is elected, although the scenario asserts that none is.

return require "raft".scenario {
  name = "Timing: slow messages prevent elections but lose no data",
  members = 3,
  run = function(cluster)
    local client, leader = cluster:client(), cluster:await_leader()
    cluster:note("messages take 1 ms, timeouts 250 ms and more: one leader")
    cluster:network { delay = "1ms" }
    for i = 1, 10 do
      client:propose { "set", "x", i }
      cluster:sleep "200ms"
    end
    assert(cluster:leader() == leader)

    cluster:note("messages take 600 ms, longer than the timeouts; the leader"
      .. " loses power")
    cluster:network { delay = "600ms" }
    cluster:crash(leader)
    cluster:sleep "10s"
    assert(cluster:leader() == nil, "elected in spite of the delay")
    local ok = client:try("propose", { "set", "x", 11 },
      { timeout = "2s" })
    assert(not ok)

    cluster:note("messages take 1 ms again: a leader at once, nothing lost")
    cluster:network { delay = "1ms" }
    cluster:restart(leader)
    cluster:await_leader "5s"
    assert(client:query { "get", "x" } >= 10)

    cluster:note("a failure every 300 ms, as long as an election takes: hardly"
      .. " any request succeeds")
    for _ = 1, 10 do
      local now = cluster:leader()
      if now then
        cluster:crash(now)
      end
      cluster:sleep "300ms"
      for _, id in ipairs(cluster:members()) do
        cluster:restart(id)
      end
    end
    cluster:settle()
    assert(client:query { "get", "x" } >= 10)
  end,
}
