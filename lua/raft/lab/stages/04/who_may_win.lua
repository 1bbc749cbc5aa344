-- SPDX-License-Identifier: MIT
--
-- Member 3 has the longest log, but the oldest last term: nobody may vote for
-- it. Member 1 lacks one entry of member 2, so only member 3 may vote for it.

local lab = require "raft.lab"

local function script(s, cluster)
  s:free(3)
  cluster:sleep "650ms"
  s:as_usual(3)
  s:elect(1)
  s:await_log(3, 1)
end

return lab.scenario(4, {
  program = "../../my_raft.lua",
  members = 3, script = script,
  program_options = { given = lab.given(2, {
    { 1, 2 }, { 1, 2, 2 }, { 1, 1, 1, 1 },
  }) },
})
