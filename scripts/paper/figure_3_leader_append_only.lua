-- SPDX-License-Identifier: MIT
--
-- Figure 3, Leader Append-Only (§5.3): a leader never overwrites or deletes
-- entries in its log; it only appends new ones.
--
-- The paper: if two logs conflict, only the follower's log is changed. A leader
-- that receives a higher term becomes a follower before it processes the
-- message.
-- Look for: when the old leader reconnects, it first becomes a follower, and
-- only then deletes entries (raft.truncate).
-- To break it: with --bug late_step_down, the old leader adopts the higher term
-- but stays leader. Or leave out the writes to the isolated leader, so that it
-- has nothing to delete.

return require "raft".scenario {
  name = "Figure 3: a leader only appends to its log",
  members = 3, sim_options = { check_quorum = "5s" },
  run = function(cluster)
    local old = cluster:await_leader()
    cluster:sleep "100ms"
    cluster:note("the leader is cut off and writes entries that reach no other"
      .. " member")
    cluster:partition({ old }, cluster:others(old))
    local lonely = cluster:client(old, { only = true, session = false })
    for i = 1, 3 do
      lonely:start("propose", { "set", "lonely", i })
    end

    cluster:note("it still acts as leader, while the others elect a new one")
    local _, new = cluster:await "to=leader"
    cluster:client(new, { only = true }):propose { "set", "x", 1 }
    assert(cluster:status(old).role == "leader")

    cluster:note("it is connected again: it becomes a follower, and then"
      .. " deletes its last entries")
    cluster:heal()
    cluster:await("raft.truncate", old)
    local roles = cluster:events "raft.role"
    assert(roles[#roles]:find "to=follower")
    cluster:settle()
    assert(cluster:leader() == new, "the higher term does not give way")
  end,
}
