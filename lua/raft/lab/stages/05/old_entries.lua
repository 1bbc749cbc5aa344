-- SPDX-License-Identifier: MIT
--
-- As in Figure 8 (c), a leader copies entries of an old term to a majority.
-- Member 5 could still win, and replace them.

local lab = require "raft.lab"

local long = { 1 } -- more than most leaders send at once
for index = 2, 40 do
  long[index] = 2
end

local function script(s, cluster)
  cluster:partition({ 1, 2, 3 }, { 4, 5 })
  s:elect(1)
  s:await_log(3, 1)
  cluster:sleep "60ms"
end

return lab.scenario(5, {
  program = "../../my_raft.lua",
  members = 5, script = script,
  program_options = { given = lab.given(3, {
    long, long, { 1 }, { 1 }, { 1, 3 },
  }) },
})
