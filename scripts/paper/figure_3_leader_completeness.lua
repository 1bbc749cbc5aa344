-- SPDX-License-Identifier: MIT
--
-- Figure 3, Leader Completeness (§5.4): an entry that is committed in a term
-- is in the logs of the leaders of all later terms.
--
-- The paper: a member refuses to vote for a candidate whose log is less up to
-- date than the member's own: the candidate's last entry has an older term, or
-- the same term and a lower index.
-- Look for: the member that was cut off often campaigns first, but is refused
-- with "the candidate's log is behind".
-- To break it: with --bug last_term_is_current, a candidate claims that its
-- last entry has the new term, and so seems to have the newest log. Or leave
-- out cluster:cut, so that both followers have all entries and either may win.

return require "raft".scenario {
  name = "Figure 3: every leader has all committed entries",
  members = 3,
  run = function(cluster)
    local client, leader = cluster:client(), cluster:await_leader()
    local away, other = cluster:others(leader)[1], cluster:others(leader)[2]
    for round = 1, 4 do
      cluster:note(("member %d receives nothing; x = %d is committed")
        :format(away, round))
      cluster:cut({ leader, other }, away)
      client:propose { "set", "x", round }

      cluster:note(("the leader loses power: if member %d becomes a candidate,"
        .. " member %d refuses its vote"):format(away, other))
      cluster:crash(leader)
      cluster:heal()
      assert(cluster:await_leader() == other)
      assert(client:query { "get", "x" } == round)
      cluster:restart(leader)
      leader, other = other, leader
      cluster:sleep "300ms"
    end
  end,
}
