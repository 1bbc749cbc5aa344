-- SPDX-License-Identifier: MIT
--
-- Figure 3, State Machine Safety (§5.4.3): if a member has applied an entry at
-- an index, no other member ever applies a different entry there.
--
-- The paper: only committed entries are applied. A committed entry is on the
-- disks of a majority, so it survives a power failure.
-- Look for: after all members crash and restart, they reapply every entry that
-- was acknowledged to the client. Followers sync entries to disk (wal.sync)
-- before they acknowledge them (append_result).
-- To break it: with --bug ack_before_sync, a follower acknowledges an entry
-- before it is on disk. With --bug commit_unsynced, the leader counts its own
-- unsynced copy towards the majority.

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
