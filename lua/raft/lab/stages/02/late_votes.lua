-- SPDX-License-Identifier: MIT
--
-- Member 1 needs three votes of four. It gets those of its previous election,
-- and one of this election twice. Only then does the third arrive.

local lab = require "raft.lab"

local function script(s, cluster)
  local old = s:hold { type = "vote_result" }
  s:time_out(1)
  old:await(3)
  old:stop()
  local new = s:hold { type = "vote_result", term = s:member(1).term + 1 }
  s:time_out(1)
  new:await(3)
  old:deliver()
  new:copy(1)
  new:copy(1)

  local appends = s:watch { type = "append", to = 2 }
  new:deliver()
  s:await(function() return s:member(1).role == "leader" end,
    nil, "member 1 to lead")
  cluster:sleep "15ms"
  s:expect(appends[1], "leader_sends_heartbeats", 1,
    "is elected, but sends no append at once")
  local count = #appends
  cluster:sleep "100ms"
  s:expect(#appends > count, "leader_sends_heartbeats", 1,
    "leads, but sends no append for 100 ms")
end

return lab.scenario(2, {
  program = "../../my_raft.lua",
  members = 4, script = script,
})
