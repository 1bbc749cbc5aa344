-- SPDX-License-Identifier: MIT
--
-- An old leader learns the new term from an answer. Only then does it get the
-- request for its vote, and loses power after it has granted it.

local lab = require "raft.lab"
local moves = require "raft.lab.moves"

return lab.scenario(6, {
  program = "../../my_raft.lua",
  members = 3,
  script = function(s, cluster)
    s:elect(3)
    moves.ask(s, 3, { "set", "x", 1 })
    s:await_log(1, 3)
    local requests = s:hold { type = "vote", to = 3 }
    s:drop { type = "vote" }
    s:time_out(1)
    s:await(function() return s:member(3).term == s:member(1).term end,
      nil, "member 3 to learn the term of member 1")
    cluster:sleep "10ms"
    local votes = s:watch { from = 3, type = "vote_result", granted = true }
    requests:deliver()
    votes:await()
    moves.reboot(s, { 3 })
  end,
})
