-- SPDX-License-Identifier: MIT
--
-- A batch must be synced before the leader counts its own copy of it.

local lab = require "raft.lab"
local moves = require "raft.lab.moves"

return lab.scenario(10, {
  program = "../../my_raft.lua",
  members = 1,
  script = function(s, cluster)
    s:elect(1)
    cluster:disk(1, { slow = "50ms" })
    moves.ask(s, 1, { "set", "x", 1 })
    moves.reboot(s, { 1 })
  end,
})
