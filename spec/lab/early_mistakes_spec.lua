-- SPDX-License-Identifier: MIT
--
-- The named scenario finds each mistake of early_mistakes.lua, in both Rafts
-- and with any seed.

local check = require "raft.lab.check"
local course = require "raft.lab.course"
local helper = require "spec.support.helper"
local learner = require "spec.lab.learner"
local mistakes = require "spec.lab.early_mistakes"

describe("stages 1 to 5", function()
  local own

  lazy_setup(function() own = learner.new() end)
  lazy_teardown(function() own:close() end)

  local function finds(mistake, seeds)
    for _, raft in ipairs { "model", "second" } do
      own:write(mistake.stage, mistake[raft], raft)
      local scenario = own:brief_scenario(mistake.stage, mistake.scenario)
      for seed in helper.seeds(seeds) do
        local result = scenario:run { seed = seed }
        local finding = result.violation and check.finding(result)
        assert.equal(mistake.rule, finding and finding.rule.name,
          ("%s, seed %d"):format(raft, seed))
      end
    end
  end

  it("have a mistake for each numbered step of their pages", function()
    local on_pages, tried = {}, {}
    for stage = 1, 5 do
      local page = course.read(course.folder(stage) .. "README.md")
      for number in page:gmatch "\n(%d+)%. " do
        on_pages[stage .. "." .. number] = true
      end
    end
    for _, mistake in ipairs(mistakes) do
      for step in mistake.steps:gmatch "[^,]+" do
        tried[step] = true
      end
    end
    assert.same(on_pages, tried)
  end)

  for _, mistake in ipairs(mistakes) do
    local name = ("find in %s that %s"):format(mistake.scenario, mistake.name)
    it(name .. " #once", function() finds(mistake, 1) end)
    it(name .. " #search #once", function() finds(mistake, 50) end)
  end
end)
