-- SPDX-License-Identifier: MIT
--
-- The members of luaraft dev, with answers that real ones give only for an
-- instant.

local Members = require "raft.internal.cli.project.dev.members"

describe("the members of luaraft dev", function ()
  it("have no leader until it has applied the log of earlier terms", function ()
    local answers = {
      { role = "leader", term = 2, commit_term = 0, commit = 0, applied = 0 },
      { role = "leader", term = 2, commit_term = 1, commit = 3, applied = 3 },
      { role = "leader", term = 2, commit_term = 2, commit = 6, applied = 3 },
      { role = "leader", term = 2, commit_term = 2, commit = 6, applied = 6 },
    }
    local leader = { process = true,
      status = function () return table.remove(answers, 1) end }
    local follower = { process = true,
      status = function () return { role = "follower" } end }
    local members = setmetatable({ follower, leader, look = function () end },
      Members)
    assert.equal(leader, members:leader())
    assert.same({}, answers)
  end)
end)
