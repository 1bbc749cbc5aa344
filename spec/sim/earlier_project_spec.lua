-- SPDX-License-Identifier: MIT
--
-- The release notes ask for no edit of the project that luaraft new made in
-- 1.10.0. Never change its files; that release saved seats-1-small.txt when the
-- limit was off by one.

local sim_command = require "spec.support.sim_command"

local PLACES = {
  ["seats.txt"] = "seats.lua",
  ["spec.txt"] = "spec/seats_spec.lua",
  ["failover.txt"] = "scenarios/failover.lua",
  ["seats-1-small.txt"] = "scenarios/seats-1-small.lua",
}

describe("the project of luaraft new in 1.10.0 #once", function()
  local project

  before_each(function()
    project = sim_command.open()
    project:shell "mkdir spec scenarios"
    for name, place in pairs(PLACES) do
      project:shell(("cp %s/spec/fixture/project_1.10.0/%s %s")
        :format(project.root, name, place))
    end
  end)
  after_each(function() project:close() end)

  it("passes its specs, its scenario and its saved failure", function()
    local code, out, err = project:shell "luaraft test spec scenarios"
    assert.equal(0, code, out .. err)
    assert.matches("kept failures +passed", out)
    assert.matches("3 of 3 tests passed", out)
    assert.matches("scenarios +passed", out)
  end)

  it("fails its saved failure if the bug returns", function()
    project:shell "sed -i 's/count >= LIMIT/count > LIMIT/' seats.lua"
    local code, out, err = project:shell(
      "luaraft test scenarios/seats-1-small.lua")
    assert.equal(1, code, out .. err)
    assert.matches("is broken: bob has 5", out, 1, true)
  end)
end)
