-- SPDX-License-Identifier: MIT
--
-- Member 3 learns only in a later term that an entry is committed. Its snapshot
-- must have the term of that entry when it sends it to member 4.

local lab = require "raft.lab"
local moves = require "raft.lab.moves"

return lab.scenario(8, {
  program = "../../my_raft.lua",
  members = 4,
  program_options = { snapshot_every = 1 },
  script = function(s)
    local lost = s:drop { to = 4 }
    s:elect(1)
    moves.ask(s, 1, { "set", "x", 1 })
    local last = s:member(1).last
    s:drop { from = 1, to = 3, when = function(message)
      return (message.commit or message.last_index or 0) > last
    end }
    moves.ask(s, 1, { "set", "x", 2 })
    s:await(function() return s:member(2).commit > last end,
      nil, "member 2 to commit a new entry")
    moves.reboot(s, { 1 })
    s:drop { to = 2, type = "append_result" }
    s:elect(2)
    s:await(function() return s:member(3).commit > last end,
      nil, "member 3 to commit a new entry")
    moves.reboot(s, { 2 })
    s:drop { from = 3, to = { 1, 2 }, type = "append" }
    s:elect(3)
    lost:stop()
    s:await_log(4, 3)
  end,
})
