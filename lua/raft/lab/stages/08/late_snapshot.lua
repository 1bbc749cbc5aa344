-- SPDX-License-Identifier: MIT
--
-- A snapshot is late. It ends at entry 8, after the follower's own snapshot,
-- but the follower has committed entry 9 by then.

local lab = require "raft.lab"
local moves = require "raft.lab.moves"

local function commit_up_to(s, index)
  while s:member(1).commit < index do
    moves.ask(s, 1, { "set", "x", 1 })
  end
end

return lab.scenario(8, {
  program = "../../my_raft.lua",
  members = 3,
  program_options = { snapshot_every = 4 },
  script = function(s, cluster)
    s:elect(1)
    local news = s:drop { to = 3,
      when = function(message) return (message.commit or 0) >= 4 end }
    commit_up_to(s, 7)
    news:stop()
    s:await(function() return s:member(3).base == 7 end,
      nil, "member 3 to have a snapshot up to entry 7")
    cluster:sleep "10ms"
    local acks = s:hold { from = 3 }
    local late = s:hold { to = 3, type = "snapshot" }
    commit_up_to(s, 8)
    cluster:sleep "110ms" -- two heartbeats
    acks:stop()
    acks:deliver()
    commit_up_to(s, 9)
    s:await(function() return s:member(3).commit == 9 end,
      nil, "member 3 to commit entry 9")
    late:deliver()
  end,
})
