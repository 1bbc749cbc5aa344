-- SPDX-License-Identifier: MIT
--
-- Member 1 must ask both peers. Member 2 is a candidate of the same term by the
-- time that the request arrives, and refuses.

local lab = require "raft.lab"

local function script(s, cluster)
  local requests = s:hold { type = "vote", from = 1 }
  s:drop { type = "vote" }
  s:time_out(1)
  cluster:sleep "50ms"
  local is_asked = {}
  for _, request in ipairs(requests) do
    is_asked[request.to] = true
  end
  for peer = 2, 3 do
    s:expect(is_asked[peer], "timeout_starts_election", 1, ("starts an"
      .. " election, but does not ask member %d for its vote"):format(peer))
  end
  cluster:partition({ 1 }, { 2, 3 })
  s:time_out(2)
  cluster:heal()
  for i, request in ipairs(requests) do
    if request.to == 2 then
      requests:deliver(i)
    end
  end
  cluster:sleep "10ms"
end

return lab.scenario(2, {
  program = "../../my_raft.lua",
  members = 3, script = script,
})
