-- SPDX-License-Identifier: MIT
--
-- A leader is cut off with three open requests. Its successor commits the
-- first, and other commands in place of the rest.

local lab = require "raft.lab"

local function script(s, cluster)
  s:elect(1)
  cluster:sleep "20ms"
  local answers = s:drop { to = 1 }
  s:offer(1)
  s:await_log(2, 1)
  cluster:partition({ 1 }, { 2, 3 })
  s:offer(1, 2)
  answers:stop()
  s:elect(2)
  s:offer(2, 2)
  s:await(function() return s:member(2).commit == s:member(2).last end,
    nil, "member 2 to commit all its entries")
  cluster:heal()
  s:await_log(1, 2)
end

return lab.scenario(5, {
  program = "../../my_raft.lua",
  members = 3, script = script,
})
