-- SPDX-License-Identifier: MIT
--
-- A snapshot is late, and arrives in the next term.

local lab = require "raft.lab"
local moves = require "raft.lab.moves"

return lab.scenario(8, {
  program = "../../my_raft.lua",
  members = 3,
  program_options = { snapshot_every = 1 },
  script = function(s, cluster)
    local late = s:hold { to = 3, type = "snapshot" }
    s:drop { to = 3, type = "append" }
    s:elect(1)
    moves.ask(s, 1, { "set", "x", 1 })
    cluster:sleep "110ms" -- two heartbeats
    s:crash(1)
    s:elect(2)
    late:deliver()
  end,
})
