-- SPDX-License-Identifier: MIT
--
-- Tests the schedules of real processes: recording, replaying and shortening.

local file = require "raft.internal.chaos.schedule.file"
local journal = require "raft.internal.harness.nemesis.journal"
local raft = require "raft"
local shorten = require "raft.internal.chaos.schedule.shorten"
local sim_command = require "spec.support.sim_command"

local nemesis = raft.nemesis
local load_text = rawget(_G, "loadstring") or load
local IDLE = { client = function() end }
-- These specs look at when faults happen, whether or not they meet anything.
local ACCEPT = { "no_check", "idle_step", "idle_fault" }

describe("nemesis.schedule", function()
  local function bands_of(faults, seed)
    local bands, leader
    local result = raft.scenario { duration = "3s", nemesis = { run =
      function(_, cluster)
        leader = cluster:await_leader()
        nemesis.schedule(faults):run(cluster)
      end }, workload = IDLE, accept = ACCEPT }:run { seed = seed,
      watch = function(_, _, cluster) bands = nemesis.bands(cluster) end }
    assert.is_true(result.ok)
    return bands, leader, result
  end

  local function simulate(call, words)
    local folder = sim_command.open()
    folder:write("s.lua", ([[local raft = require "raft"
      local nemesis = raft.nemesis.schedule { %s }
      return raft.scenario { nemesis = nemesis, duration = "100ms",
        accept = { "no_check", "idle_step" }, -- as in ACCEPT
        workload = { client = function() end } }]]):format(call))
    local code, out, err = folder:sim("s.lua " .. words)
    folder:close()
    return code, out, err
  end

  it("makes its calls in the order of their times", function()
    local bands, _, result = bands_of {
      { at = "700ms", "kill", 3 },
      { name = "nap", targets = { 2 },
        { at = "100ms", "pause", 2 }, { at = "900ms", "resume", 2 } } }
    assert.same({ "nap", { 2 }, 800000 },
      { bands[1].name, bands[1].targets, bands[1].to - bands[1].from })
    assert.same({ 1, 1 }, { result.kills, result.pauses })
  end)

  it("warns once of a field that it ignores #once", function()
    local code, out, err = simulate('{ at = "1ms", "kill", 3, lasts = "1s" }',
      "--seeds 1..4 --jobs 2")
    assert.equal(0, code)
    assert.not_matches("lasts", out)
    assert.matches('^warning: s.lua:2: [^\n]*fault 1: [^\n]*"lasts"[^\n]*\n$',
      err)
  end)

  it("takes a wrong member for a mistake in the file #once", function()
    for call, expected in pairs { ['"kill", "leader"'] = 2,
      ['"partition", { 1 }, { 2, 4 }'] = 2, ['"cut", "clients", { 3 }'] = 0 } do
      local code, out = simulate('{ at = "1ms", ' .. call .. " }", "")
      assert.equal(expected, code, out)
      assert.equal(expected == 2, out:find "expected a member, 1 to 3" ~= nil)
    end
  end)

  it("aims a fault of the leader at whoever leads now", function()
    local leaders = {}
    for seed = 1, 6 do
      local bands, leader = bands_of({ { name = "kill", targets = { 1 },
        leader = 1, { at = "0s", "kill", 1 } } }, seed)
      assert.same({ leader }, bands[1].targets)
      leaders[leader] = true
    end
    assert.is_true(leaders[2] or leaders[3])
  end)

  it("refuses a wrong fault, at the user's line", function()
    for text, fault in pairs {
      ["expected a call such as"] = { "kill", 1 },
      ["expected a fault method"] = { at = "1s", "sleep", "1s" },
      ["expected a duration"] = { { at = "soon", "kill", 1 } },
      ["leadr"] = { leadr = 1, { at = "1s", "kill", 1 } },
    } do
      local _, message = pcall(function()
        return (nemesis.schedule { fault })
      end)
      assert.matches("schedule_spec.lua:%d+: nemesis.schedule: fault 1: .*"
        .. text, message)
    end
  end)
end)

describe("the schedule of a run #once", function()
  -- Runs a scenario in the simulator, with a journal as real processes have.
  local function recorded(scenario)
    local made
    local result = scenario:run { new_runtime = function(given)
      local simulation, initial = given.simulate()
      made = journal.new(function() return simulation:now() end)
      return setmetatable({ journal = made }, { __index = function(_, name)
        local method = simulation[name]
        if type(method) ~= "function" then
          return method
        end
        return function(_, ...) return method(simulation, ...) end
      end }), initial
    end }
    assert.is_true(result.ok, (result.violation or {}).text or result.unknown)
    return made.faults, result
  end

  it("has the nemesis's calls, and not those of the workload", function()
    assert.same({ { at = "1000ms", "partition", { 1 }, { 2, 3 } },
                  { at = "1500ms", "heal" } },
      (recorded(raft.scenario { duration = "2s", accept = ACCEPT,
        workload = { client = function(_, cluster) cluster:pause(1) end },
        nemesis = { run = function(_, cluster)
          cluster:sleep "1s"
          cluster:partition({ 1 }, { 2, 3 })
          cluster:spawn(function()
            cluster:sleep "500ms"
            cluster:heal()
          end)
        end } })))
  end)

  it("is written as docs/reference/chaos.md shows", function()
    local page = assert(io.open("docs/reference/chaos.md", "rb"))
    local text = page:read "*a":match "## Repeat a failure.-```\n(.-)```"
    page:close()
    local loaded = assert(load_text("local raft = ... " .. text))(raft)
    loaded.base = raft.scenario { workload = IDLE, accept = ACCEPT }
    local faults, result = recorded(loaded)
    assert.same({ { name = "kill", count = 1 } }, result.nemeses)
    assert.same({ at = "2000ms", "cut", 1, 2 }, faults[2])
  end)

  it("is a scenario that causes the same faults", function()
    local original = raft.scenario { duration = "20s", workload = IDLE,
      accept = ACCEPT,
      nemesis = nemesis.everything { without = { "membership", "wipe" } } }
    local faults, first = recorded(original)
    local plan = { faults = faults, duration_us = 20000000, members = 3,
                   concurrency = 1, seed = 1 }
    local loaded = assert(load_text(file.text(plan, "x.lua", "a\nb")))()
    loaded.base = original
    local again, second = recorded(loaded)
    assert.is_true(#faults > 30)
    assert.equal(#faults, #again)
    assert.same(first.nemeses, second.nemeses)
    for _, count in ipairs { "crashes", "kills", "pauses", "partitions" } do
      assert.equal(first[count], assert(second[count]), count)
    end
  end)
end)

describe("shortening a schedule", function()
  local function plan_of(count)
    local faults = {}
    for i = 1, count do
      faults[i] = { name = tostring(i), { at = i .. "s", "kill", 1 } }
    end
    return { faults = faults, duration_us = (count + 10) * 1000000 }
  end

  -- The faults 7 and 12 together fail in every 'nth' run.
  local function shortened(runs, nth)
    local count, chances = 0, 0
    local found = shorten.run(plan_of(16), { runs = runs,
      on_better = function() end,
      fails = function(plan)
        local has = {}
        for _, fault in ipairs(plan.faults) do
          has[fault.name] = true
        end
        count = count + 1
        chances = chances + (has["7"] and has["12"] and 1 or 0)
        return has["7"] and has["12"] and chances % nth == 0
      end })
    assert.equal(count, found.runs)
    assert.is_true(count <= runs)
    return found
  end

  it("keeps the faults that matter, though some runs pass", function()
    local found = shortened(120, 2)
    assert.same({ duration_us = 7000000, faults = {
      { name = "7", { at = "1s", "kill", 1 } },
      { name = "12", { at = "6s", "kill", 1 } } } }, found.best)
    assert.same({ 15, 30 }, { found.failed, found.measured })
  end)

  it("stays within any budget", function()
    for runs = 1, 30 do
      assert.is_true(#shortened(runs, 1).best.faults >= 2)
    end
  end)

  it("says so if the failure does not come again", function()
    local found = shortened(10, 99)
    assert.same({ 16, 0, 10 },
      { #found.best.faults, found.failed, found.measured })
  end)
end)
