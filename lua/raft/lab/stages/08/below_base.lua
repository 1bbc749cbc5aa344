-- SPDX-License-Identifier: MIT
--
-- A follower's snapshot ends later than its leader's, and its answers are lost.
-- So the next append begins inside that snapshot, and the leader needs it.

local lab = require "raft.lab"
local moves = require "raft.lab.moves"

return lab.scenario(8, {
  program = "../../my_raft.lua",
  members = 3,
  program_options = { snapshot_every = 4 },
  script = function(s, cluster)
    s:elect(1)
    local news = s:drop { to = 3,
      when = function(message) return (message.commit or 0) >= 4 end }
    while s:member(1).commit < 5 do
      moves.ask(s, 1, { "set", "x", 1 })
    end
    local unheard = s:drop { from = 3 }
    news:stop()
    cluster:sleep "110ms" -- two heartbeats: member 3 commits entry 5
    s:crash(2)
    local call = s:request(1, { "set", "x", 2 }, "1s")
    cluster:sleep "10ms"
    unheard:stop()
    s:expect(call:try(), "send_missing_entries", 3, "never acknowledges a new"
      .. " entry; the appends have a prev_index below its state.base")
  end,
})
