-- SPDX-License-Identifier: MIT
--
-- An old leader has a long tail, and needs a snapshot that ends inside it. It
-- loses power after each single write.

local lab = require "raft.lab"
local moves = require "raft.lab.moves"

return lab.scenario(8, {
  program = "../../my_raft.lua",
  members = 3,
  program_options = { snapshot_every = 3 },
  sim_options = moves.INSTANT_DISK,
  script = function(s)
    s:elect(1)
    local lost = s:drop { from = 1 }
    s:offer(1, 6)
    local unheard = s:drop { to = 1 }
    s:elect(2)
    for number = 1, 3 do
      moves.ask(s, 2, { "set", "y", number })
    end
    lost:stop()
    unheard:stop()
    moves.flicker(s, 1, function() return s:member(1).base > 0 end)
  end,
})
