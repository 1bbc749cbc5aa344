-- SPDX-License-Identifier: MIT
--
-- Runs the examples of docs/examples/incidents on real processes.

local sim_command = require "spec.support.sim_command"

describe("the incidents on real processes #full", function()
  local pipe = io.popen "ls docs/examples/incidents"
  local names = sim_command.lines(pipe:read "*a")
  pipe:close()
  assert(#names > 0)

  for _, name in ipairs(names) do
    it("pass without a remark: " .. name, function()
      local folder = sim_command.open()
      finally(function() folder:close() end)
      local code, out, err = folder:shell(
        "luaraft chaos $(luaraft files examples)/incidents/" .. name)
      assert.equal(0, code, out .. err)
      assert.matches("1 seed ran; failures: none\n$", out)
      assert.not_matches("remark", out .. err)
    end)
  end
end)
