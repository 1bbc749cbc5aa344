-- SPDX-License-Identifier: MIT
--
-- Figure 6, §5.3: logs of different lengths, and which entries are committed.
--
-- The paper: an entry is committed when the leader that created it has stored
-- it on a majority; then all entries before it are committed, too. Followers
-- may lag: the leader sends entries again for as long as necessary.
-- Look for: the commit index (c5, c6, … in the picture) advances once three of
-- the five members have an entry, however far the other two lag.
-- To break it: with --bug quorum_unsorted, the leader takes the middle of the
-- list of matchIndex values without sorting the list, and commits entries that
-- no majority has. Or cut off all followers instead of one, so that the leader
-- cannot commit.

return require "raft".scenario {
  name = "Figure 6: an entry on a majority is committed",
  members = 5, sim_options = { delay_min_us = 2000, delay_max_us = 2000 },
  run = function(cluster)
    local leader, client = cluster:await_leader(), cluster:client()
    local slow, slower = cluster:others(leader)[1], cluster:others(leader)[2]
    client:propose { "set", "x", 3 }
    cluster:sleep "100ms"

    local function write(first, last)
      for i = first, last do
        client:propose { "set", "y", i }
      end
      cluster:sleep "100ms"
      return cluster:status(leader).last
    end
    cluster:note(("member %d falls behind"):format(slower))
    cluster:cut(leader, slower)
    local at = write(1, 3)
    assert(cluster:status(leader).commit == at)
    cluster:note(("member %d falls behind too: three of five are enough")
      :format(slow))
    cluster:cut(leader, slow)
    local later = write(4, 6)
    assert(cluster:status(leader).commit == later)
    assert(cluster:status(slow).last == at)
    assert(cluster:status(slower).last < at)

    cluster:note("both are connected again and receive the missing entries")
    cluster:heal()
    cluster:settle()
    assert(cluster:status(slow).commit == cluster:status(slower).commit)
  end,
}
