-- SPDX-License-Identifier: MIT
--
-- A leader gets a change before it has committed an entry of its term, and
-- another while the first is not committed. Its successor removes that one.

local lab = require "raft.lab"
local moves = require "raft.lab.moves"

return lab.scenario(9, {
  program = "../../my_raft.lua",
  members = 5,
  program_options = { voters = { 1, 2, 3 } },
  script = function(s)
    s:elect(1)
    local lost = s:drop { from = 1 }
    s:request(1, { "add_voter", 4 }):try()
    lost:stop()
    s:elect(1)
    moves.change(s, 1, "add_voter", 2) -- a voter already
    moves.change(s, 1, "remove_voter", 5) -- no voter anyway
    s:await_log(2, 1)
    lost = s:drop { from = 1, to = { 2, 3, 5 } }
    s:request(1, { "add_voter", 4 })
    s:request(1, { "add_voter", 5 }):try()
    moves.reboot(s, { 1, 4 })
    s:elect(2)
    lost:stop()
    moves.ask(s, 2, { "set", "x", 1 })
  end,
})
