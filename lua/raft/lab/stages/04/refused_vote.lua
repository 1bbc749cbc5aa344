-- SPDX-License-Identifier: MIT
--
-- Members 1 and 2 are candidates of one term. Member 3 refuses the first for
-- its short log, so it still has a vote for the second.

local lab = require "raft.lab"

local function script(s, cluster)
  cluster:partition({ 1 }, { 2 })
  local requests = s:hold { type = "vote", to = 3 }
  s:drop { type = "vote" }
  s:time_out(1)
  requests:await(1)
  s:time_out(2)
  requests:await(2)
  requests:deliver()
  cluster:sleep "10ms"
  s:expect(s:member(3).vote == 2, "grant_first_vote", 3, "refuses member 1 for"
    .. " its log, and then has no vote left for member 2")
end

return lab.scenario(4, {
  program = "../../my_raft.lua",
  members = 5, script = script,
  program_options = { given = lab.given(1, {
    { 1 }, { 1, 1 }, { 1, 1 }, { 1 }, { 1 },
  }) },
})
