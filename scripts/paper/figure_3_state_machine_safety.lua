-- SPDX-License-Identifier: MIT
--
-- Figure 3, State Machine Safety (§5.4.3): if a member has applied an entry at
-- an index, no other member ever applies a different entry there.
--
-- The paper: only committed entries are applied, committed means stored on a
-- majority, and stored means on disk: the entry is there after a power
-- failure.
-- Look for: the answers to the client before all members crash; the same
-- entries are applied again afterwards. A wal.sync record comes before every
-- append_result.
-- To break it: --bug ack_before_sync answers before the entry is on disk, and
-- --bug commit_unsynced counts the leader's own log before it is written.

return require "raft".scenario {
  name = "Figure 3: what was applied stays applied",
  members = 3,
  run = function(cluster)
    local client = cluster:client()
    for round = 1, 5 do
      cluster:await_leader()
      cluster:note(("round %d: slow disks; x = %d is acknowledged")
        :format(round, round))
      for _, id in ipairs(cluster:members()) do
        cluster:disk(id, { slow = "30ms" })
      end
      client:propose { "set", "x", round }

      cluster:note("at that moment all members lose power")
      for _, id in ipairs(cluster:members()) do
        cluster:crash(id)
      end
      cluster:sleep "200ms"
      for _, id in ipairs(cluster:members()) do
        cluster:disk(id, { slow = false })
        cluster:restart(id)
      end
      cluster:await_leader()
      assert(client:query { "get", "x" } == round)
    end
  end,
}
