-- SPDX-License-Identifier: MIT
--
-- A leader's change is overwritten. When that member leads again, no change is
-- pending, so it must accept the next one.

local lab = require "raft.lab"
local moves = require "raft.lab.moves"

return lab.scenario(9, {
  program = "../../my_raft.lua",
  members = 4,
  program_options = { voters = { 1, 2, 3 } },
  script = function(s, cluster)
    s:elect(1)
    moves.ask(s, 1, { "set", "x", 1 })
    s:await_log(2, 1)
    local lost = s:drop { from = 1 }
    s:request(1, { "add_voter", 4 })
    cluster:sleep "20ms"
    s:elect(2)
    moves.ask(s, 2, { "set", "x", 2 })
    lost:stop()
    s:await_log(1, 2)
    s:elect(1)
    moves.change(s, 1, "add_voter", 4)
  end,
})
