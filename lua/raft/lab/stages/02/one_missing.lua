-- SPDX-License-Identifier: MIT
--
-- Each member is cut off in turn. The other two are a majority, so they must
-- elect a leader without it.

local lab = require "raft.lab"

local function script(s, cluster)
  for missing = 1, 3 do
    local others = cluster:others(missing)
    cluster:partition({ missing }, others)
    s:elect(missing % 3 + 1) -- the next to be cut off
    cluster:join({ missing }, others)
    cluster:sleep "200ms"
  end
end

return lab.scenario(2, {
  program = "../../my_raft.lua",
  members = 3, script = script,
})
