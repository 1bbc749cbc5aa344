-- SPDX-License-Identifier: MIT
--
-- A candidate has one vote of two. It must not lead, and must try again.

local lab = require "raft.lab"

local function script(s, cluster)
  s:drop { type = "vote" }
  s:time_out(1)
  local term = s:member(1).term
  s:free(1)
  cluster:sleep "1300ms"
  s:expect(s:member(1).term > term, "timeout_starts_election", 1,
    "has not won its election, and starts no other")
end

return lab.scenario(1, {
  program = "../../my_raft.lua",
  members = 2, script = script,
  settle = false,
})
