-- SPDX-License-Identifier: MIT
--
-- The menu of known bugs, which only the build of scripts/bugs has.

local core = require "raft.core"
local open = require "spec.lua.learn.play.player"

describe("the menu of bugs #once", function()
  it("lists the bugs of this build", function()
    assert.equal(#core.bugs, #open().setup.bugs)
  end)

  if core.bugs[1] then
    it("makes Figure 8 lose a committed entry", function()
      local player = open { story = "figure_8" }
      assert.matches("leader_completeness",
        player:act("bug", { name = "commit_old_term" }).ended)
      assert.equal("commit_old_term", player.setup.bug)
      assert.matches("every entry that was committed",
        player:find "violation".violation.rule)
      assert.equal("leader_completeness", player:replay().violation.name)
      assert.is_nil(player:act("bug", { name = "" }).ended)
    end)

    it("stops a new cluster when a check fails", function()
      local player = open()
      player:act("bug", { name = "vote_before_sync" })
      assert.matches("durable_ack", player:wait(1000).ended)
      assert.equal("durable_ack", player:replay().violation.name)
      player:act("open", { challenge = "step_down" })
      assert.is_nil(player:wait(1000).ended)
    end)
  end
end)
