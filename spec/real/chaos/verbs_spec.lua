-- SPDX-License-Identifier: MIT
--
-- Real processes name the same steps as the simulator does, which
-- spec/lua/harness/scenario/steps_spec.lua tests with the same scripts.

local Cluster = require "spec.real.cluster"
local chaos = require "raft.chaos"
local every_verb = require "spec.support.every_verb"

describe("every verb on real processes #once", function()
  for _, script in ipairs(every_verb.SCRIPTS) do
    it("is named where it has no effect: " .. script.options.name, function()
      local dir = Cluster.folder()
      finally(function() Cluster.sh("rm -r " .. dir) end)
      local scenario, expected = every_verb.open(script)
      assert.same(expected,
        every_verb.doubts_of(chaos.run(scenario, { dir = dir .. "/run" })))
    end)
  end
end)
