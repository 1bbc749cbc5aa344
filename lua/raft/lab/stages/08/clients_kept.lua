-- SPDX-License-Identifier: MIT
--
-- An answer is lost. When the client asks again, only the snapshots know its
-- command: member 2 has loaded one, and member 3 has installed one.

local lab = require "raft.lab"
local moves = require "raft.lab.moves"

return lab.scenario(8, {
  program = "../../my_raft.lua",
  members = 3,
  program_options = { snapshot_every = 1 },
  script = function(s, cluster)
    local lost = s:drop { to = 3 }
    s:elect(1)
    local acks = s:hold { to = 1, type = "append_result" }
    local last = s:member(1).last
    local call = cluster:client(1, { timeout = "20s" }):start("propose",
      { "append", "x", "a" })
    s:await(function() return s:member(1).last > last end,
      nil, "member 1 to append the command")
    cluster:partition({ "clients" }, { 1, 2, 3 })
    acks:stop()
    acks:deliver()
    s:await(function() return s:member(2).base > last end,
      nil, "member 2 to have the command in a snapshot")
    lost:stop()
    s:await_log(3, 1)
    moves.reboot(s, { 1, 2 })
    s:elect(2)
    cluster:heal()
    call:wait()
    moves.expect_x(s, 2, "a", "apply_once")
    s:await_log(3, 2)
    s:crash(2)
    s:elect(3)
    moves.expect_x(s, 3, "a", "apply_once")
  end,
})
