-- SPDX-License-Identifier: MIT
--
-- Member 2 comes back with old entries at indexes that the others have
-- committed meanwhile. It must commit only what an append has shown to match.

local lab = require "raft.lab"

local new, old = {}, {}
for index = 1, 40 do -- more than most leaders send at once
  new[index], old[index] = 1, 1
end
new[41], old[41], old[42] = 3, 2, 2

local function script(s, cluster)
  cluster:partition({ 2 }, { 1, 3 })
  s:elect(1)
  s:offer(1)
  s:await(function() return s:member(1).commit > 41 end,
    nil, "member 1 to commit entry 42")
  cluster:heal()
  s:await_log(2, 1)
end

return lab.scenario(5, {
  program = "../../my_raft.lua",
  members = 3, script = script,
  program_options = { given = lab.given(3, { new, old, new }) },
})
