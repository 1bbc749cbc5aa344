-- SPDX-License-Identifier: MIT
--
-- The model solutions in Go and Python pass each stage as of that stage, and
-- reach the situation of each script.

local course = require "raft.lab.course"
local sim_command = require "spec.support.sim_command"

-- Starting Python is slow, so it gets one seed of each scenario.
for language, options in pairs { go = "", python = "--seeds 1" } do
  describe("the solution in " .. language .. " #full #once", function()
    local command

    lazy_setup(function()
      command = sim_command.open()
      assert.equal(0, (command:shell("luaraft lab new . --" .. language)))
    end)
    lazy_teardown(function() command:close() end)

    for stage = 1, #course.stages do
      it("passes stage " .. stage, function()
        local code, out, err = command:shell(("luaraft lab solution %d >"
          .. " $(ls my_raft.*) && luaraft lab check %d --json %s"):format(stage,
          stage, options))
        assert.equal(0, code, err)
        assert.equal(#course.stages[stage], #sim_command.lines(out))
        assert.is_nil(out:find '"missed"', out)
      end)
    end
  end)
end
