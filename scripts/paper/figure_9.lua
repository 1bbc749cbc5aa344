-- SPDX-License-Identifier: MIT
--
-- Figure 9, §5.4.3: why every later leader has all committed entries.
--
-- The paper: suppose the leader of a later term lacked a committed entry. A
-- majority had stored the entry, and a majority voted for that leader, so at
-- least one member did both. That member had stored the entry before it voted,
-- so it would have refused a candidate that lacked the entry.
-- Look for: after the partition, three members remain connected. Only one of
-- them has the committed entry, and only that member can win the election.
-- To break it: with --bug last_term_is_current, a candidate claims a newer log
-- than it has. Or cut off only the leader, so that two connected members have
-- the entry, and either can win.

return require "raft".scenario {
  name = "Figure 9: a voter is in both majorities",
  members = 5,
  run = function(cluster)
    local leader, client = cluster:await_leader(), cluster:client()
    local rest = cluster:others(leader)
    local voter, other, c, d = rest[1], rest[2], rest[3], rest[4]
    cluster:sleep "100ms"
    for round = 1, 4 do
      cluster:note(("%d is committed by %d, %d and %d alone"):format(round,
        leader, voter, other))
      cluster:partition({ leader, voter, other }, { c, d })
      client:propose { "set", "x", round }

      cluster:note(("two of these are cut off; %d, %d and %d elect a leader:"
        .. " only %d can win"):format(voter, c, d, voter))
      cluster:heal()
      cluster:partition({ leader, other }, { voter, c, d })
      local _, elected = cluster:await "to=leader"
      assert(elected == voter, "elected without what was committed")
      assert(client:query { "get", "x" } == round)
      cluster:heal()
      cluster:sleep "500ms"
      leader, voter = voter, leader
    end
  end,
}
