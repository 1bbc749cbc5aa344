-- SPDX-License-Identifier: MIT
--
-- Three commands reach all members, but their leader restarts before it can
-- answer. The clients send them to the next leader.

local lab = require "raft.lab"
local moves = require "raft.lab.moves"

return lab.scenario(7, {
  program = "../../my_raft.lua",
  members = 4,
  script = function(s, cluster)
    s:elect(1)
    moves.ask(s, 1, { "set", "x", "a" })
    local acks, calls = s:drop { to = 1, type = "append_result" }, {}
    for i, command in ipairs { { "cas", "x", "bc", "d" },
                               { "cas", "x", "a", "b" },
                               { "append", "x", "c" } } do
      local last = s:member(1).last
      calls[i] = cluster:client(1, { timeout = "20s" }):start("propose",
        command)
      s:await(function() return s:member(1).last > last end,
        nil, "member 1 to append the command")
    end
    s:await_log(2, 1)
    moves.reboot(s, { 1 })
    acks:stop()
    s:elect(2)
    s:expect(calls[1]:wait() == false and calls[2]:wait() == true,
      "apply_once", 2, "does not answer a repeated cas with its first result")
    calls[3]:wait()
    moves.expect_x(s, 2, "bc", "apply_once")
  end,
})
