-- SPDX-License-Identifier: MIT
--
-- A snapshot must not change with the store. Member 4 gets one from a leader
-- that has applied more since, and later hands it on to member 5.

local lab = require "raft.lab"
local moves = require "raft.lab.moves"

return lab.scenario(8, {
  program = "../../my_raft.lua",
  members = 5,
  program_options = { snapshot_every = 10 },
  script = function(s, cluster)
    s:drop { from = 1, to = 5 }
    local lost = s:drop { to = 4 }
    s:elect(1)
    local client, text = cluster:client(1, { timeout = "3s" }), "abcdefghijklm"
    for letter in text:gmatch "." do
      client:propose { "append", "x", letter }
    end
    lost:stop()
    s:await(function() return s:member(4).commit == s:member(1).commit end,
      nil, "member 4 to learn the commit index")
    s:crash(1)
    for _, id in ipairs { 4, 5, 2 } do
      s:elect(id)
      moves.expect_x(s, id, text, "snapshot_holds_state")
      s:await_log(5, id)
      s:await_log(2, id)
      moves.reboot(s, { 2, id })
    end
  end,
})
