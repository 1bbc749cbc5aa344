-- SPDX-License-Identifier: MIT
--
-- Each command has its result. A follower has applied them too, and all members
-- apply them again after a restart.

local lab = require "raft.lab"
local moves = require "raft.lab.moves"

return lab.scenario(7, {
  program = "../../my_raft.lua",
  members = 2,
  script = function(s, cluster)
    s:elect(1)
    moves.expect_x(s, 1, nil, "apply_in_order")
    moves.ask(s, 1, { "append", "x", "a" })
    s:expect(moves.ask(s, 1, { "cas", "x", "b", "c" }) == false,
      "apply_in_order", 1, "does not answer a failed cas with false")
    s:expect(moves.ask(s, 1, { "cas", "x", "a", "b" }) == true,
      "apply_in_order", 1, "does not answer a successful cas with true")
    moves.ask(s, 1, { "append", "x", "c" })
    cluster:sleep "100ms"
    for _, ids in ipairs { { 1 }, { 1, 2 } } do
      moves.reboot(s, ids)
      s:elect(2)
      moves.ask(s, 2, { "set", "y", 1 }) -- early_read.lua reads before this
      moves.expect_x(s, 2, "bc", "apply_in_order")
    end
  end,
})
