-- SPDX-License-Identifier: MIT
--
-- Repeated rejections may make a leader step back too far, and send a snapshot
-- that ends before the old tail of member 1. It says nothing about that tail.

local lab = require "raft.lab"
local moves = require "raft.lab.moves"

return lab.scenario(8, {
  program = "../../my_raft.lua",
  members = 3,
  program_options = { snapshot_every = 4 },
  script = function(s, cluster)
    s:elect(1)
    while s:member(1).base == 0 do
      moves.ask(s, 1, { "set", "x", 1 })
    end
    cluster:sleep "60ms"
    local lost, unheard = s:drop { from = 1 }, s:drop { to = 1 }
    s:offer(1, 4)
    s:elect(2)
    moves.ask(s, 2, { "set", "x", 2 })
    moves.reboot(s, { 2 })
    s:elect(3)
    lost:stop()
    unheard:stop()
    local rejections = s:hold { from = 1, to = 3, success = false }
    rejections:await()
    s:drop { to = 1, type = "append" }
    for _ = 1, 4 do
      rejections:copy(1)
    end
    cluster:sleep "60ms"
  end,
})
