-- SPDX-License-Identifier: MIT
--
-- Acknowledgements are lost for a while. Then one of them commits the entries
-- of three clients.

local lab = require "raft.lab"

local function script(s, cluster)
  s:elect(1)
  cluster:sleep "20ms"
  local lost, calls = s:drop { type = "append_result" }, {}
  for i = 1, 3 do
    calls[i] = s:request(1, { "set", "x", i }, "5s")
  end
  cluster:sleep "30ms"
  lost:stop()
  s:await(function() return s:member(1).commit == s:member(1).last end,
    nil, "member 1 to commit all its entries")
  cluster:sleep "300ms"
  for i, call in ipairs(calls) do
    s:expect(call:is_done(), "answer_each_request", 1,
      ("commits three requests, but does not answer request %d within 300 ms")
        :format(i))
  end
end

return lab.scenario(5, {
  program = "../../my_raft.lua",
  members = 3, script = script,
})
