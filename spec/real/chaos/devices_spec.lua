-- SPDX-License-Identifier: MIT
--
-- The broken disks and clocks of spec/sim/devices_spec.lua, on real processes.

local Runs = require "spec.real.chaos_runs"
local stories = require "spec.support.device_stories"

describe("on real processes #once #all", function()
  local runs

  before_each(function() runs = Runs.new() end)
  after_each(function() runs:close() end)

  for _, story in ipairs(stories) do
    it(story.name, function()
      local code, said = runs:run(runs:write("story", story.source))
      assert.equal(story.failure and 1 or 0, code, said)
      assert.matches(story.failure or "", said)
    end)
  end
end)
