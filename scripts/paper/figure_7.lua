-- SPDX-License-Identifier: MIT
--
-- Figure 7, §5.3: the logs that a new leader may find.
--
-- The paper: after leaders have crashed or were cut off, followers may lack
-- entries (logs a and b of the figure), have additional ones (c, d), or both
-- (e, f). The new leader does not ask what the followers have. It sends
-- entries, and after each rejection retries from an earlier index, until the
-- logs match.
-- Look for: at the end, three followers reject appends and delete entries
-- (raft.truncate), each from a different index. Followers that only lack
-- entries delete nothing.
-- To break it: with --bug reject_truncates, a follower with a conflict deletes
-- too many entries. Or change { 2, 3, 5 } to { 0, 0, 5 }, so that only one log
-- conflicts.

return require "raft".scenario {
  name = "Figure 7: a new leader repairs all logs",
  members = 7, sim_options = { limits = { append_entries = 2 } },
  run = function(cluster)
    local gone = {}
    local function write(leader, count, may_fail)
      local client = cluster:client(leader,
        { only = true, session = false })
      for i = 1, count do
        local ok = client:try("propose", { "set", "x", leader * 10 + i },
          { timeout = may_fail and "5ms" or "3s" })
        assert(ok or may_fail)
      end
    end
    local leader = cluster:await_leader()
    for _, count in ipairs { 2, 3, 5 } do -- logs (f), (e), (c) of the figure
      write(leader, 2)
      cluster:note(("leader %d is cut off, and appends %d entries that reach"
        .. " no other member"):format(leader, count))
      cluster:partition({ leader }, cluster:others(leader))
      write(leader, count, true)
      gone[#gone + 1] = leader
      cluster:note("the others elect a leader, which commits new entries")
      leader = select(2, cluster:await "to=leader")
    end
    write(leader, 4)
    cluster:note(("leader %d adds two entries; one follower misses them (a)")
      :format(leader))
    local follower = cluster:others(leader, gone[1], gone[2], gone[3])[1]
    cluster:cut(leader, follower)
    write(leader, 2, true)
    cluster:sleep "20ms"

    cluster:note("all are connected: the leader makes seven logs equal")
    cluster:heal()
    cluster:settle()
    for _, id in ipairs(gone) do
      assert(#cluster:events "raft.truncate" >= 3, "too little was cut")
      assert(cluster:status(id).last == cluster:status(leader).last)
    end
  end,
}
