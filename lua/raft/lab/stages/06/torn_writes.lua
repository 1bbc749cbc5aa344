-- SPDX-License-Identifier: MIT
--
-- An old leader learns a new term, and replaces three entries. It loses power
-- after each single write.

local lab = require "raft.lab"
local moves = require "raft.lab.moves"

return lab.scenario(6, {
  program = "../../my_raft.lua",
  members = 3,
  sim_options = moves.INSTANT_DISK,
  script = function(s)
    s:elect(1)
    moves.ask(s, 1, { "set", "x", "first" })
    s:await_log(2, 1)
    local lost = s:drop { from = 1 }
    s:offer(1, 3)
    local unheard = s:drop { to = 1 }
    s:elect(2)
    moves.ask(s, 2, { "set", "x", "second" })
    lost:stop()
    unheard:stop()
    moves.flicker(s, 1, function()
      return s:member(1).last == s:member(2).last
        and s:member(1).commit == s:member(2).commit
    end)
  end,
})
