-- SPDX-License-Identifier: MIT
--
-- learner.lua - a directory of the course, with a changed model solution in it.

local check = require "raft.lab.check"
local course = require "raft.lab.course"
local directory = require "raft.lab.directory"
local helper = require "spec.support.helper"
local languages = require "raft.lab.languages"
local whole_file = require "spec.support.whole_file"

local Learner = {}
Learner.__index = Learner

local learner = {}

function learner.new()
  local pipe = assert(io.popen "mktemp -d")
  local dir = pipe:read "*l" .. "/"
  pipe:close()
  assert(directory.create(dir, languages.all[1]))
  return setmetatable({ dir = dir }, Learner)
end

function Learner:close()
  os.execute("rm -r " .. self.dir)
end

--- Writes the solution of a stage. 'changes' lists texts, each followed by its
--- replacement; each must occur exactly once.
-- @param raft "second": second_raft.lua in place of the solution
function Learner:write(stage, changes, raft)
  local source = languages.solution(languages.all[1], stage)
  if raft == "second" then
    local file = assert(io.open("spec/lab/second_raft.lua", "rb"))
    source = file:read "*a":gsub("STAGE = 10\n", "STAGE = " .. stage .. "\n")
    file:close()
  end
  for i = 1, #(changes or {}), 2 do
    local from, to = source:find(changes[i], 1, true)
    assert(from and not source:find(changes[i], to, true), changes[i])
    source = source:sub(1, from - 1) .. changes[i + 1] .. source:sub(to + 1)
  end
  whole_file.write(self.dir .. "my_raft.lua", source)
end

function Learner:scenario(stage, name)
  return assert(check.load(self.dir .. course.folder(stage) .. name .. ".lua"))
end

--- Returns a scenario whose runs end at the first broken rule, because nothing
-- later changes the finding. In the search they go on, as in the course.
function Learner:brief_scenario(stage, name)
  local scenario = self:scenario(stage, name)
  local observe = scenario.options.observer
  if not helper.full then
    function scenario.options.observer(event, memory)
      local broken = memory.monitor and memory.monitor.broken
      if broken then
        return broken.rule.name, broken.text
      end
      return observe(event, memory)
    end
  end
  return scenario
end

--- Runs a stage as luaraft lab check does, but without shrinking.
-- @param seeds for each scenario; default: as many as the course runs
-- @return the result of the first run that fails, and its scenario's name
function Learner:first_failure(stage, seeds)
  for _, row in ipairs(course.stages[stage]) do
    local scenario = self:scenario(stage, row[1])
    for seed in helper.seeds(seeds or row[2]) do
      local result = scenario:run { seed = seed }
      if not result.ok then
        return result, row[1]
      end
    end
  end
end

--- Raises an error if a stage fails.
function Learner:passes(stage, seeds)
  local result, name = self:first_failure(stage, seeds)
  if result then
    local finding = result.violation and check.finding(result)
    error(("stage %d, %s, seed %d: %s %s"):format(stage, name, result.seed,
      result.not_applicable or result.unknown or result.violation.text,
      finding and finding.rule.name .. ": " .. finding.text or ""), 2)
  end
end

return learner
