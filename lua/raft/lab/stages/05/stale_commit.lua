-- SPDX-License-Identifier: MIT
--
-- Member 2 comes back with old entries at indexes that the others have
-- committed meanwhile. It must commit only what an append has shown to match.

local lab = require "raft.lab"

local new, old = {}, {}
for index = 1, 300 do -- more than most leaders send at once
  new[index], old[index] = 1, 1
end
new[301], old[301], old[302] = 3, 2, 2

-- A correct leader may start over, and then send one entry for each heartbeat.
local PATIENCE = "40s"

local function script(s, cluster)
  cluster:partition({ 2 }, { 1, 3 })
  s:elect(1)
  s:offer(1)
  s:await(function() return s:member(1).commit > 301 end,
    nil, "member 1 to commit entry 302")
  cluster:heal()
  s:await_log(2, 1, PATIENCE)
end

return lab.scenario(5, {
  program = "../../my_raft.lua",
  members = 3, script = script,
  program_options = { given = lab.given(3, { new, old, new }) },
})
