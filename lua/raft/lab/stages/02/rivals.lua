-- SPDX-License-Identifier: MIT
--
-- Members 1 and 2 are candidates of one term. Member 3 votes for the first, and
-- gets one append from it. It must keep that vote, and time out although the
-- second keeps asking. Then the loser hears from the winner.

local lab = require "raft.lab"

local function script(s, cluster)
  cluster:partition({ 1 }, { 2 })
  local requests = s:hold { type = "vote", to = 3 }
  s:time_out(1)
  requests:await(1)
  s:time_out(2)
  requests:await(2)
  local appends = s:hold { type = "append", to = 3 }
  requests:deliver(1)
  appends:await()
  appends:deliver(1)
  cluster:sleep "10ms"

  s:drop { from = 3 }
  local asks = s:watch { from = 3, when = function(message)
    return message.type ~= "vote_result"
  end }
  s:free(3)
  for _ = 1, 14 do
    requests:copy(2)
    cluster:sleep "50ms"
  end
  s:expect(asks[1], "timeout_starts_election", 3, "does not time out while it"
    .. " refuses votes: only a vote that it grants restarts its timeout")
  cluster:heal()
  cluster:sleep "60ms"
end

return lab.scenario(2, {
  program = "../../my_raft.lua",
  members = 3, script = script,
})
