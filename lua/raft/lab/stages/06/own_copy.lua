-- SPDX-License-Identifier: MIT
--
-- A lone member sends no message. Only the sync before it counts its own copy
-- keeps the command that it has answered.

local lab = require "raft.lab"
local moves = require "raft.lab.moves"

return lab.scenario(6, {
  program = "../../my_raft.lua",
  members = 1,
  script = function(s, cluster)
    s:elect(1)
    cluster:disk(1, { slow = "50ms" })
    moves.ask(s, 1, { "set", "x", 1 })
    moves.reboot(s, { 1 })
  end,
})
