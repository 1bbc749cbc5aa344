-- SPDX-License-Identifier: MIT
--
-- Two of five members are cut off. The other three must commit without them.

local lab = require "raft.lab"

local function script(s, cluster)
  s:elect(1)
  cluster:sleep "20ms"
  cluster:partition({ 1, 2, 3 }, { 4, 5 })
  s:offer(1)
  local last = s:member(1).last
  s:await_log(2, 1)
  s:await_log(3, 1)
  cluster:sleep "300ms"
  s:expect(s:member(1).commit >= last, "commit_when_replicated", 1,
    "does not commit an entry of its term that three of five members have")
end

return lab.scenario(5, {
  program = "../../my_raft.lua",
  members = 5, script = script,
})
