-- SPDX-License-Identifier: MIT
--
-- Two of four members have an entry. That is no majority. Later an append with
-- an old commit index arrives.

local lab = require "raft.lab"

local function script(s, cluster)
  s:elect(1)
  cluster:sleep "20ms"
  local late = s:hold { to = { 3, 4 } }
  s:offer(1)
  s:await_log(2, 1)
  cluster:sleep "60ms"
  late:stop()
  local last = s:member(1).last
  cluster:sleep "300ms"
  s:expect(s:member(1).commit >= last, "commit_when_replicated", 1,
    "does not commit an entry of its term within 300 ms")
  s:expect(s:member(3).commit >= last, "learn_commit", 3,
    "does not learn of a commit within 300 ms")
  late:deliver()
end

return lab.scenario(5, {
  program = "../../my_raft.lua",
  members = 4, script = script,
})
