-- SPDX-License-Identifier: MIT
--
-- Members that are no voters do not count. But a new voter must answer before
-- it knows that it is one.

local lab = require "raft.lab"
local moves = require "raft.lab.moves"

return lab.scenario(9, {
  program = "../../my_raft.lua",
  members = 5,
  program_options = { voters = { 1, 2, 3 } },
  script = function(s, cluster)
    s:elect(1)
    moves.ask(s, 1, { "set", "x", 1 })
    local silent = s:drop { from = { 2, 3 } }
    s:offer(1):try() -- only 4 and 5 acknowledge it
    silent:stop()
    s:elect(1)
    local lost = s:drop { to = 4 }
    moves.change(s, 1, "add_voter", 4)
    s:crash(1)
    s:free(2)
    cluster:sleep "700ms" -- 2, 3 and 5 are no majority of 1, 2, 3 and 4
    lost:stop()
    s:free(3)
    local function has_leader() return cluster:leader() ~= nil end
    s:expect(cluster:wait_until(has_leader, "5s"), "grant_first_vote", 4,
      "is needed for a majority, but no leader emerges")
  end,
})
