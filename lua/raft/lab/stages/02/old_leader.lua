-- SPDX-License-Identifier: MIT
--
-- Member 5 learns of term 2, and then gets a vote request and an append of term
-- 1. Its answer deposes the old leader, which hears nothing else.

local lab = require "raft.lab"

local function script(s, cluster)
  local votes = s:hold { type = "vote", to = 5 }
  s:elect(1)
  cluster:sleep "20ms"
  s:expect(votes[1], "timeout_starts_election", 1,
    "is elected, but has not asked member 5 for its vote")
  cluster:partition({ 1 }, { 2, 3, 4 })
  local appends = s:hold { type = "append", from = 1, to = 5 }
  appends:await()
  s:freeze(1)
  s:elect(2)
  s:await(function() return s:member(5).term == s:member(2).term end,
    nil, "member 5 to learn the term of member 2")
  local answers = s:drop { from = 5, type = "vote_result" }
  votes:deliver(1)
  cluster:sleep "10ms"
  answers:stop()
  appends:deliver(1)
  s:await(function() return s:member(1).role ~= "leader" end,
    nil, "member 1 to step down")

  cluster:sleep "10ms"
  cluster:cut(1, 5)
  local asks = s:watch { from = 1 }
  s:free(1)
  cluster:sleep "700ms"
  s:expect(asks[1], "timeout_starts_election", 1,
    "has stepped down, hears from no leader, and does not time out")
end

return lab.scenario(2, {
  program = "../../my_raft.lua",
  members = 5, script = script,
})
