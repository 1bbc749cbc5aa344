-- SPDX-License-Identifier: MIT
--
-- Member 3 is about to time out when it grants a vote, and again when it gets
-- an append. Each must restart its timeout.

local lab = require "raft.lab"

local function script(s, cluster)
  local function expect_restart(trap, what)
    trap:await()
    cluster:sleep "600ms"
    trap:deliver(1)
    s:await(function() return s:member(3).vote == 1 end,
      nil, "member 3 to vote for member 1")
    s:free(3)
    cluster:sleep "100ms"
    s:expect(s:member(3).role == "follower", "only_silence_starts_election", 3,
      "starts an election within 100 ms after " .. what)
    s:as_usual(3)
  end
  local votes = s:hold { type = "vote", to = 3 }
  local appends = s:hold { type = "append", to = 3 }
  s:elect(1)
  expect_restart(votes, "it has granted a vote")
  expect_restart(appends, "an append from its leader")
end

return lab.scenario(2, {
  program = "../../my_raft.lua",
  members = 3, script = script,
})
