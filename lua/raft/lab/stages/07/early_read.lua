-- SPDX-License-Identifier: MIT
--
-- A new leader has the last command, but does not know that it is committed.
-- Its only follower lacks it, and so rejects the first append.

local lab = require "raft.lab"
local moves = require "raft.lab.moves"

return lab.scenario(7, {
  program = "../../my_raft.lua",
  members = 3,
  script = function(s, cluster)
    s:elect(1)
    moves.ask(s, 1, { "set", "x", "old" })
    s:drop { from = 1, to = 3 }
    moves.ask(s, 1, { "set", "x", "new" })
    s:crash(1)
    moves.reboot(s, { 2 })
    s:elect(2)
    cluster:slow_link(2, 3, "20ms")
    cluster:slow_link(3, 2, "20ms")
    moves.expect_x(s, 2, "new", "read_latest")
  end,
})
