-- SPDX-License-Identifier: MIT
--
-- Crashes of followers and candidates, §5.5: a vote survives a crash of the
-- voter.
--
-- The paper: a request to a member that does not answer is repeated until it
-- does. Repeating a request is harmless, even if the receiver has crashed in
-- between, because a member stores its term, vote and log on disk before any
-- other member learns of them.
-- Look for: a voter loses power right after its vote. After its restart it
-- refuses other candidates of that term with "already voted for another
-- member", because it synced its vote to disk (wal.sync) before sending it.
-- To break it: with --bug vote_before_sync, a member answers before its vote is
-- on disk. After a crash it can vote a second time in that term.

return require "raft".scenario {
  name = "Crashes: a vote survives a restart",
  members = 3, sim_options = {
    election_us = 200000, election_spread_us = 60000, redial_us = 5000,
    delay_min_us = 3000, delay_max_us = 12000,
  },
  run = function(cluster)
    for _ = 1, 8 do
      cluster:await_leader()
      cluster:sleep "400ms" -- lets rival candidates learn of the leader
      local leader = cluster:await_leader()
      cluster:note("all disks are slow; the leader loses power")
      for _, id in ipairs(cluster:members()) do
        cluster:disk(id, { slow = "20ms" })
      end
      cluster:crash(leader)
      cluster:await "to=candidate"
      local _, voter = cluster:await "raft.vote.*granted=yes"
      cluster:note(("member %d has voted, and loses power"):format(voter))
      cluster:sleep "2ms"
      cluster:crash(voter)
      cluster:restart(voter)
      cluster:restart(leader)
      for _, id in ipairs(cluster:members()) do
        cluster:disk(id, { slow = false })
      end
    end
    cluster:settle()
    cluster:client():propose { "set", "x", 1 }
  end,
}
