-- SPDX-License-Identifier: MIT
--
-- Leadership transfer, dissertation §3.10: a new leader without an
-- interruption.
--
-- The dissertation: a leader that is about to stop brings one follower up to
-- date and tells it to start an election at once. Voters normally refuse a
-- candidate while they have a leader, but this request says that the leader
-- wants it.
-- Look for: raft.transfer, then vote requests without a pre-vote before them,
-- and the operations of the client, none of which takes long.
-- To break it: --bug transfer_refused: the voters refuse because they have a
-- leader. Or kill the successor first: the old leader gives up and stays.

return require "raft".scenario {
  name = "Transfer: the leader chooses its successor",
  members = 5,
  run = function(cluster)
    local client, leader = cluster:client(), cluster:await_leader()
    for round = 1, 4 do
      cluster:sleep "300ms"
      local heir = cluster:others(leader)[round]
      cluster:note(("leader %d transfers its leadership to member %d"):format(
        leader, heir))
      local writer = cluster:spawn(function()
        for i = 1, 10 do
          client:propose { "set", "x", round * 10 + i }
        end
      end)
      cluster:transfer(heir)
      cluster:await("to=leader", heir, "200ms") -- below the election timeout
      writer:wait()
      leader = heir
    end
    cluster:note("all writes are there")
    assert(client:query { "get", "x" } == 50)
  end,
}
