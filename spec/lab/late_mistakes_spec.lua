-- SPDX-License-Identifier: MIT
--
-- Each mistake of late_mistakes.lua fails its scenario with every seed, in both
-- Rafts, and the report names its cause. Each numbered step has a mistake.

local check = require "raft.lab.check"
local course = require "raft.lab.course"
local helper = require "spec.support.helper"
local learner = require "spec.lab.learner"
local mistakes = require "spec.lab.late_mistakes"
local ordered = require "raft.ordered"

describe("stages 6 to 10", function()
  local own

  lazy_setup(function() own = learner.new() end)
  lazy_teardown(function() own:close() end)

  local function finds(mistake, raft, seeds)
    own:write(mistake.stage, mistake[raft], raft)
    local scenario = own:brief_scenario(mistake.stage, mistake.scenario)
    for seed in helper.seeds(seeds) do
      local result = scenario:run { seed = seed }
      assert.is_table(result.violation, "seed " .. seed)
      if mistake.rule then
        local finding = assert(check.finding(result), result.violation.text)
        assert.matches(finding.rule.name, mistake.rule)
      end
    end
  end

  it("have a mistake for each step, in a scenario of that stage", function()
    local is_found = {}
    for _, mistake in ipairs(mistakes) do
      for _, row in ipairs(course.stages[mistake.stage]) do
        if row[1] == mistake.scenario then
          is_found[mistake.stage .. "." .. mistake.step] = true
        end
      end
    end
    local steps = {}
    for stage = 6, #course.stages do
      local page = course.read(course.folder(stage) .. "README.md")
      for step in page:gmatch "\n(%d+)%. " do
        steps[stage .. "." .. step] = true
      end
    end
    assert.same(steps, is_found)
  end)

  for _, mistake in ipairs(mistakes) do
    for _, raft in ipairs { "model", "second" } do
      local once = raft == "model" and "#once" or "#once #all"
      for tag, seeds in ordered.pairs { [once] = 1, ["#search"] = 20 } do
        it(("find in the %s Raft: %s %s"):format(raft, mistake.name, tag),
          function() finds(mistake, raft, seeds) end)
      end
    end
  end
end)
