-- SPDX-License-Identifier: MIT
--
-- Runs the examples of docs/examples/incidents in the simulator, as a user
-- finds them. Exit code 0 also means that each step has had an effect.

local sim_command = require "spec.support.sim_command"
local whole_file = require "spec.support.whole_file"

describe("the incidents #once #all", function()
  local pipe = io.popen "ls docs/examples/incidents"
  local names = sim_command.lines(pipe:read "*a")
  pipe:close()

  it("are as many as the guide says", function()
    assert.matches(("has %d longer scripts"):format(#names),
      whole_file.read "docs/scenarios.md")
  end)

  for _, name in ipairs(names) do
    it("pass without a remark: " .. name, function()
      local folder = sim_command.open()
      finally(function() folder:close() end)
      local code, out, err = folder:sim("$(luaraft files examples)/incidents/"
        .. name .. " --strict --seeds 1..3 --jobs 1 --no-shrink")
      assert.equal(0, code, out .. err)
      assert.matches("3 seeds ran; failures: none\n$", out)
      assert.not_matches("remark", out .. err)
    end)
  end
end)
