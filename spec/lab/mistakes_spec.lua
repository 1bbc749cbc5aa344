-- SPDX-License-Identifier: MIT
--
-- The course finds each mistake of mistakes.lua in the stage that teaches it,
-- and names the right rule.

local check = require "raft.lab.check"
local course = require "raft.lab.course"
local learner = require "spec.lab.learner"
local lesson = require "raft.lab.lesson"
local mistakes = require "spec.lab.mistakes"
local monitor = require "raft.lab.monitor"
local story = require "raft.lab.story"

describe("the course", function()
  local own

  lazy_setup(function() own = learner.new() end)
  lazy_teardown(function() own:close() end)

  local function seeds_of(mistake)
    for _, row in ipairs(course.stages[mistake.stage]) do
      if row[1] == mistake.scenario then
        return row[2]
      end
    end
  end

  it("is tried with a mistake for each rule", function()
    local is_tried = {}
    for _, mistake in ipairs(mistakes) do
      is_tried[mistake.rule] = true
    end
    for _, mistake in ipairs(require "spec.lab.late_mistakes") do
      for name in (mistake.rule or ""):gmatch "%S+" do
        is_tried[name] = true
      end
    end
    for _, rule in ipairs(require "raft.lab.rules") do
      assert.is_true(is_tried[rule.name], rule.name)
    end
  end)

  it("lets a candidate ask twice in a term, but not with less log", function()
    local function broken_rule(second_log)
      local run = monitor.new(6, 3)
      for _, log in ipairs { { { term = 1 } }, second_log } do
        run:see { kind = "turn", time = 0, id = 1, input = "start",
          state = { term = 1, role = "follower", commit = 0, log = log } }
        run:see { kind = "turn", time = 0, id = 1, input = "timer", state = {
          term = 2, vote = 1, role = "candidate", commit = 0, log = log } }
        run:see { kind = "send", time = 0, id = 1, to = 2, message = {
          type = "vote", term = 2, last_index = #log, last_term = #log } }
      end
      return run.broken and run.broken.rule.name
    end
    assert.is_nil(broken_rule { { term = 1 } })
    assert.equal("log_survives_restart", broken_rule {})
  end)

  it("calls the clients by their name when they are cut off", function()
    local function told(links)
      local records = {}
      for i, link in ipairs(links) do
        records[i] = { kind = "sim.cut", time = 1,
          fields = { from = link[1], to = link[2] } }
      end
      return story.tell({}, { records = records, nodes = 3 }, nil, 1)[1].text
    end
    assert.equal("The network blocks messages from the clients to 1, 1 to the"
      .. " clients, 1 to 2 and 2 to 1.",
      told { { 0, 1 }, { 1, 0 }, { 1, 2 }, { 2, 1 } })
  end)

  describe("with a lone leader", function()
    local run

    local function turn(input, state)
      state.term, state.vote = state.term or 2, 1
      run:see { kind = "turn", time = 0, id = 1, input = input, state = state }
    end

    before_each(function()
      run = monitor.new(8, 1)
      local log = { { term = 1 } }
      turn("start", { term = 1, role = "follower", commit = 0, log = log })
      turn("timer", { role = "leader", commit = 1, log = log })
    end)

    it("allows to commit an old entry that all voters have", function()
      assert.is_nil(run.broken)
    end)

    it("keeps a commit whose snapshot survives an unfinished sync", function()
      run:see { kind = "end", time = 0, id = 1, is_syncing = true }
      assert.equal(0, #run.chosen)
      turn("start", { role = "follower", commit = 1, base = 1, log = {} })
      assert.is_nil(run.broken)
    end)
  end)

  for _, mistake in ipairs(mistakes) do
    local name = ("stage %d: %s"):format(mistake.stage, mistake.name)

    it("finds in " .. name .. " #once", function()
      own:write(mistake.stage, mistake.changes)
      local scenario, result = own:scenario(mistake.stage, mistake.scenario), {}
      for seed = 1, seeds_of(mistake) do
        result = result.violation and result or scenario:run { seed = seed }
      end
      assert.is_table(result.violation)
      assert.equal(mistake.rule, check.finding(result).rule.name)
    end)

    it("explains, in few sentences, in " .. name .. " #full #once",
      function()
      own:write(mistake.stage, mistake.changes)
      local scenario = own:scenario(mistake.stage, mistake.scenario)
      local text = lesson.text(check.run(scenario, seeds_of(mistake),
        function() end))
      assert.matches("First broken rule: " .. mistake.rule, text)
      assert.is_true(select(2, text:gsub("\n +%d+%.%d+ s  ", "")) <= 15)
    end)
  end
end)
