-- SPDX-License-Identifier: MIT
--
-- The model solution passes its stages, and so do other correct Rafts.

local course = require "raft.lab.course"
local lab = require "raft.lab"
local languages = require "raft.lab.languages"
local learner = require "spec.lab.learner"
local moves = require "raft.lab.moves"
local ordered = require "raft.ordered"
local variants = require "spec.lab.variants"

local LUA = languages.all[1]

-- The hash of seed 1 of stages/09/changes.lua, on every Lua.
local HASH = "ddcc9674ce1baad2"

describe("the model solution", function()
  local own

  lazy_setup(function() own = learner.new() end)
  lazy_teardown(function() own:close() end)

  it("has at most 550 lines, of at most 80 columns", function()
    for stage = 1, #course.stages do
      local source = languages.solution(LUA, stage)
      assert.is_true(select(2, source:gsub("\n", "")) <= 550)
      assert.is_nil(source:match(("[^\n]"):rep(81)))
    end
  end)

  it("spoils no later stage", function()
    for word, first in pairs { ["node:send"] = 2, prev_index = 3,
      truncate = 4, advance_commit = 5, ["node:store"] = 6, sequence = 7,
      snapshot = 8, voters = 9, replicate_soon = 10 } do
      assert.is_nil(languages.solution(LUA, first - 1):find(word), word)
      assert.truthy(languages.solution(LUA, first):find(word), word)
    end
  end)

  it("has one hash for a run and its replay, on every Lua", function()
    own:write(10)
    local scenario = own:scenario(9, "changes")
    local first = scenario:run { seed = 1, record = true }
    assert.equal(HASH, first.trace_hash)
    assert.equal(HASH, scenario:of_schedule(first.schedule):run().trace_hash)
  end)

  it("may lose power in the sync of a turn that commits #once", function()
    own:write(8)
    assert.is_true(own:scenario(6, "alone"):run { seed = 3 }.ok)
  end)

  it("takes a given log only at the first start", function()
    own:write(6)
    local result = lab.scenario(6, { program = own.dir .. "my_raft.lua",
      members = 1, program_options = { given = lab.given(2, { { 1, 2 } }) },
      script = function(s)
        s:elect(1)
        moves.ask(s, 1, { "set", "x", 1 })
        moves.reboot(s, { 1 })
      end }):run()
    assert.is_nil(result.violation)
    assert.is_nil(result.memory.missed)
  end)

  it("passes although it escapes a fault #once", function()
    own:write(1)
    assert.is_true(own:scenario(1, "cut_off"):run().ok) -- it sends nothing
    own:write(2) -- it elects no leader so early
    assert.is_true(lab.scenario(2, { program = own.dir .. "my_raft.lua",
      duration = "100ms", nemesis = require("raft.nemesis").pause {
        target = "leader", every = "10ms" } }):run().ok)
  end)

  for stage = 1, #course.stages do
    it("passes stage " .. stage .. " as of that stage #once", function()
      own:write(stage)
      own:passes(stage, 1)
    end)

    it("passes all up to stage " .. stage .. " as of it #full #once", function()
      own:write(stage)
      for earlier = 1, stage do
        own:passes(earlier, earlier < stage and 5 or nil)
      end
    end)

    it("passes 1000 seeds of stage " .. stage .. " #search #once", function()
      own:write(10)
      own:passes(stage, math.ceil(1000 / #course.stages[stage]))
    end)
  end

  for name, changes in ordered.pairs(variants) do
    it("passes with " .. name .. " #once", function()
      own:write(8, changes)
      assert.is_true(own:scenario(5, "figure_8"):run().ok)
      assert.is_true(own:scenario(8, "power_losses"):run().ok)
    end)

    it("passes stages 1 to 8 with " .. name .. " #search #once", function()
      own:write(8, changes)
      for stage = 1, 8 do
        own:passes(stage)
      end
    end)
  end
end)
