-- SPDX-License-Identifier: MIT
--
-- A follower loses power after each write of its snapshot. Then 24 large
-- commands must not stay on the disks.

local lab = require "raft.lab"
local moves = require "raft.lab.moves"

return lab.scenario(8, {
  program = "../../my_raft.lua",
  members = 2,
  program_options = { snapshot_every = 4,
    bounds = { entries = 12, bytes = 16384 } },
  sim_options = moves.INSTANT_DISK,
  script = function(s, cluster)
    s:elect(1)
    local news = s:drop { to = 2,
      when = function(message) return (message.commit or 0) >= 4 end }
    while s:member(1).commit < 4 do
      moves.ask(s, 1, { "set", "x", 1 })
    end
    news:stop()
    moves.flicker(s, 2, function() return s:member(2).base > 0 end)
    local client = cluster:client(1, { timeout = "3s" })
    for _ = 1, 24 do
      client:propose { "set", "x", ("."):rep(1000) }
    end
  end,
})
