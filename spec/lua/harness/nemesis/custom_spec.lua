-- SPDX-License-Identifier: MIT
--
-- Tests nemesis.custom in the simulator.

local raft = require "raft"

local nemesis = raft.nemesis

local IDLE = { client = function() end }

local function nothing() end

local function run(made, given)
  given = given or {}
  given.nemesis, given.duration = made, "2s"
  given.workload = given.workload or IDLE
  return raft.scenario(given):run { seed = 1 }
end

local function bounce()
  return nemesis.custom { name = "bounce", every = "600ms", lasts = "50ms",
    act = function(cluster, id) cluster:crash(id) end,
    heal = function(cluster, id) cluster:restart(id) end }
end

describe("nemesis.custom", function()
  for _, case in ipairs {
    { "mix", 2, nemesis.mix { bounce(), every = "700ms" } },
    { "sequence", 3, nemesis.sequence { bounce() } },
    { "all", 3, nemesis.all { bounce() } },
    { "stagger", 1, nemesis.stagger("100ms", nemesis.limit(1, bounce())) },
    { "at_random", 2, nemesis.at_random("1s", bounce()) },
    { "during", 1, nemesis.during("0s", "1s", bounce()) },
    { "limit", 2, nemesis.limit(2, bounce()) },
  } do
    it("is counted by its name in " .. case[1], function()
      local result = run(case[3])
      assert.is_nil(result.violation)
      assert.same({ { name = "bounce", count = case[2] } }, result.nemeses)
      assert.equal(case[2], result.crashes)
    end)
  end

  it("hits a program", function()
    assert.equal(3, run(bounce(), { program = nothing }).verbs.crash)
  end)

  it("gets its target, and heals after the time 'lasts'", function()
    local began, seen
    run(nemesis.custom { name = "x", target = "leader", every = "1500ms",
      lasts = "70ms", act = function(cluster) began = cluster:now() end,
      heal = function(cluster, id)
        seen = { id == cluster:leader(), cluster:now() - began }
      end })
    assert.same({ true, 70000 }, seen)
  end)

  it("is stopped and healed before the final reads", function()
    local steps = {}
    local long = nemesis.custom { name = "long", target = 1,
      act = function(cluster)
        table.insert(steps, "act")
        cluster:sleep "1500ms"
        table.insert(steps, "too late")
      end,
      heal = function(cluster)
        cluster:sleep "10s"
        table.insert(steps, "heal")
      end }
    run(nemesis.all { long, long }, { workload = { client = nothing,
      finish = function() table.insert(steps, "finish") end } })
    assert.same({ "act", "heal", "finish" }, steps)
  end)

  it("keeps its order in a schedule, although it takes longer", function()
    local steps = {}
    local noted = nemesis.custom { name = "bounce", lasts = "50ms",
      act = function() table.insert(steps, "act") end,
      heal = function() table.insert(steps, "heal") end }
    run(nemesis.all { nemesis.during("5s", "6s", noted),
      nemesis.schedule {
        { name = "a", took = "20ms", { at = "1s", "custom", 1, "bounce" } },
        { name = "b", { at = "1021ms", "custom", 1, "bounce" } } } })
    assert.same({ "act", "heal", "act", "heal" }, steps)
  end)

  it("fails the run at the line of an error", function()
    assert.matches("custom_spec.lua:%d+: oops", run(nemesis.custom { name = "x",
      act = function() error "oops" end }).violation.text)
  end)

  it("names the line of a 'heal' that never returns", function()
    local function heal(cluster) cluster:sleep "1h" end
    assert.matches(("_spec.lua:%d: expected the run to end"):format(
      debug.getinfo(heal).linedefined), run(nemesis.custom { name = "x",
        act = nothing, heal = heal }, { timeout = "5s" }).violation.text)
  end)

  it("refuses wrong options at the caller's line", function()
    for option, given in pairs {
      name = { act = nothing }, act = { name = "x" },
      lasts = { name = "x", act = nothing, lasts = "1s" },
      target = { name = "x", act = nothing, target = "leeder" },
    } do
      local _, message = pcall(function() nemesis.custom(given) end)
      assert.matches("custom_spec.lua:%d+: nemesis.custom: .*" .. option,
        message)
    end
  end)
end)
