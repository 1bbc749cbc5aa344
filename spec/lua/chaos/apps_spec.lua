-- SPDX-License-Identifier: MIT
--
-- Checks the option 'apps' and named targets, without real processes.

local partition = require "raft.internal.harness.nemesis.partition"
local quiet_phase = require "raft.internal.chaos.cluster.quiet_phase"
local raft = require "raft"

local function scenario(apps)
  return raft.scenario { apps = apps, run = function() end }
end

describe("the option apps", function()
  it("needs luaraft chaos", function()
    assert.matches("use luaraft chaos for a scenario with apps",
      scenario { api = { "true" } }:run().not_applicable)
  end)

  it("refuses mistakes", function()
    for text, apps in pairs {
      ["api: expected a command"] = { api = "python3 api.py" },
      ["expected a name .*store"] = { store = { "x" } },
      ["expected a name"] = { { "x" } },
      ['did you mean "count"'] = { api = { "x", coun = 2 } },
      ["caller: expected a letter"] = { api = { "x", caller = "../a" } },
      ["ready: expected a path"] = { api = { "x", ready = "health" } },
    } do
      assert.error_matches(function() scenario(apps) end, text)
    end
  end)
end)

describe("a target", function()
  it("may be a list", function()
    local hit = {}
    assert(raft.scenario { run = function(cluster)
      local fault = raft.nemesis.pause { target = { 1, 3 }, lasts = "1ms" }
      for _ = 1, 20 do
        fault:once(cluster)
      end
      for _, band in ipairs(raft.nemesis.bands(cluster)) do
        hit[band.targets[1]] = true
      end
    end }:run().ok)
    assert.same({ [1] = true, [3] = true }, hit)
  end)

  it("is no name for a fault that cannot hit an application", function()
    assert.error_matches(function() raft.nemesis.disk { target = "api" } end,
      "option target: expected a member's id")
  end)

  it("loses the directions of its links that the kind says", function()
    assert.same({ { 1, 4 } }, (partition.between("deaf", 4, { 1 })))
    assert.same({ { 4, 1 } }, (partition.between("one_way", 4, { 1 })))
    assert.same({ { 4, 1 }, { 1, 4 } }, (partition.between("halves", 4, { 1 })))
  end)
end)

describe("a store whose log keeps growing", function()
  local function settles(names)
    local time, last, nothing = 0, 0, function() end
    local member = { id = 1, status = function()
      last = last + 1
      return { id = 1, leader = 1, term = 1, last = last, commit = last - 1,
        applied = last - 1, result_hash_index = 0 }
    end }
    return quiet_phase.settle { member_count = 0, members = { member },
      heal = nothing, set = nothing, start = nothing, configured = nothing,
      records = { note = nothing }, calls = { outstanding = 0 },
      app_names = function() return names end,
      now = function() return time end,
      advance = function(_, to) time = to end,
      violate = function(self, name) self.violation = name end }
  end

  it("settles only if it has an application", function()
    assert.is_true(settles { [2] = "worker" })
    assert.is_false(settles(nil))
  end)
end)

describe("a fault whose turn never comes", function()
  local nemesis = raft.nemesis

  local function run(given)
    local late = nemesis.during("1h", "2h", nemesis.at_random("1s",
      nemesis.limit(1, nemesis.all { nemesis.kill(given) })))
    return raft.scenario { workload = raft.workload.register {},
      duration = "1s", nemesis = nemesis.mix { nemesis.pause {}, late } }:run()
  end

  it("has its target checked", function()
    assert.matches('"primary"', run { target = "primary" }.violation.text)
  end)

  it("needs luaraft chaos for the option on", function()
    assert.matches("needs luaraft chaos", run { on = "x" }.not_applicable)
  end)

  it("has its pattern checked", function()
    assert.error_matches(function() run { on = "charging (" } end,
      "nemesis.kill: option on: unfinished capture")
  end)
end)
