-- SPDX-License-Identifier: MIT
--
-- A leader removes itself, and restarts before member 2 has that entry. Only it
-- can win now. Once the removal is committed, it must stay quiet.

local lab = require "raft.lab"
local moves = require "raft.lab.moves"

return lab.scenario(9, {
  program = "../../my_raft.lua",
  members = 2,
  script = function(s, cluster)
    s:elect(1)
    moves.ask(s, 1, { "set", "x", 1 })
    local lost = s:drop { from = 1 }
    s:request(1, { "remove_voter", 1 }):try()
    moves.reboot(s, { 1 })
    lost:stop()
    s:free(1)
    cluster:wait_until(function() return cluster:leader() ~= nil end, "5s")
    s:as_usual(1)
    s:free(2)
    s:expect(cluster:wait_until(function() return cluster:leader() == 2 end,
      "5s"), "leave_when_removed", 1, "does not hand over to the only voter")
    cluster:sleep "100ms"
    local term = s:member(1).term
    s:drop { to = 1 }
    s:free(1)
    cluster:sleep "700ms"
    s:expect(s:member(1).term == term, "leave_when_removed", 1,
      "starts an election, although it knows that its removal is committed")
  end,
})
