-- SPDX-License-Identifier: MIT
--
-- A follower acknowledges entries, and its last answers are held up. Meanwhile
-- the leader loses these entries to a successor, and is elected again. Neither
-- the answers that it had then nor the late ones count in its new term.

local lab = require "raft.lab"

local function script(s, cluster)
  s:elect(1)
  cluster:sleep "20ms"
  cluster:partition({ 1, 2 }, { 3, 4, 5 })
  s:offer(1, 4)
  s:await_log(2, 1)
  cluster:sleep "10ms"
  local answers = s:hold { from = 2, type = "append_result" }
  s:offer(1)
  s:await_log(2, 1)
  cluster:sleep "10ms"
  cluster:cut(1, 2)

  s:elect(3)
  s:offer(3)
  cluster:join({ 1 }, { 3, 4, 5 })
  s:await_log(1, 3)

  cluster:partition({ 3 }, { 1, 4, 5 })
  s:elect(1)
  cluster:cut(1, 5)
  s:offer(1)
  s:await_log(4, 1)
  cluster:sleep "10ms"
  answers:deliver()
end

return lab.scenario(5, {
  program = "../../my_raft.lua",
  members = 5, script = script,
})
