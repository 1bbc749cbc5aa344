-- SPDX-License-Identifier: MIT
--
-- The leader must step back to repair both followers. Member 2 is about to time
-- out when it rejects the first append.

local lab = require "raft.lab"

local function script(s, cluster)
  s:drop { type = "vote", to = 2 }
  local appends = s:hold { type = "append", to = 2 }
  s:elect(1)
  appends:await()
  cluster:sleep "600ms"
  s:expect(s:member(3).last >= 4, "retry_rejected", 3,
    "lacks three entries, and does not get them within 600 ms")
  appends:deliver(1)
  s:free(2)
  cluster:sleep "100ms"
  s:expect(s:member(2).role == "follower", "only_silence_starts_election", 2,
    "starts an election within 100 ms after it has rejected an append")
  s:as_usual(2)
  appends:stop()
  s:await_log(2, 1)
end

return lab.scenario(4, {
  program = "../../my_raft.lua",
  members = 3, script = script,
  program_options = { given = lab.given(3, {
    { 1, 1, 3, 3 }, { 1, 1, 2, 2, 2, 2, 2 }, { 1 },
  }) },
})
