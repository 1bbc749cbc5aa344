-- SPDX-License-Identifier: MIT
--
-- Tests that a simulated run fails only for a fault of the cluster, and passes
-- only if it has tested something.

local raft = require "raft"

local function assert_passes(result)
  assert.is_nil(result.violation and result.violation.text or result.unknown)
  assert.is_true(result.ok)
end

describe("a network that duplicates requests", function()
  local function passes_and_replays(seed)
    local scenario = raft.scenario { duration = "10s",
      sim_options = { delay_min_us = 1000, delay_max_us = 60000,
        duplicate = 200, reorder = 300, reorder_us = 500000 },
      workload = raft.workload.register { pause = "300ms" },
      accept = { "no_write" }, -- leaders seldom live long enough to commit
      nemesis = raft.nemesis.crash { target = "leader", every = "300ms",
        lasts = "1ms" } }
    local result = scenario:run { seed = seed, record = true }
    assert_passes(result)
    assert_passes(scenario:of_schedule(result.schedule):run())
  end

  it("does not turn a refused command into a violation", function()
    passes_and_replays(36)
  end)

  it("may deliver a greeting after its sender has restarted", function()
    passes_and_replays(17)
    passes_and_replays(23)
  end)

  it("applies a command without a session once", function()
    assert_passes(raft.scenario { duration = "1s",
      sim_options = { duplicate = 300 }, machine = "raft.kv",
      workload = raft.workload.counter { session = false } }:run())
  end)
end)

describe("a nemesis whose target does not run", function()
  local function counted(name, before)
    local result = raft.scenario { run = function(cluster)
      cluster:await_leader()
      cluster[before](cluster, 1)
      raft.nemesis[name] { target = 1 }:once(cluster)
    end }:run()
    assert_passes(result)
    return result.nemeses[1] ~= nil
  end

  it("is counted only if it changes something", function()
    assert.is_false(counted("kill", "kill"))
    assert.is_false(counted("pause", "kill"))
    assert.is_false(counted("pause", "pause"))
    assert.is_true(counted("kill", "pause"))
    assert.is_true(counted("pause", "resume"))
    assert.is_true(counted("crash", "kill"))
  end)
end)

describe("the bounds of the simulator", function()
  local function put(cluster, size, count)
    local client, value = cluster:client(), ("x"):rep(size)
    for _ = 1, count do
      client:propose { "set", "x", value }
    end
    assert(client:query { "get", "x" } == value)
  end

  it("allow the commands that real members allow", function()
    assert_passes(raft.scenario { run = function(cluster)
      put(cluster, 1040000, 2)
      cluster:crash(1)
      cluster:restart(1)
      assert.equal("too_large", select(3, cluster:client():try("propose",
        { "set", "x", ("x"):rep(2 ^ 20) })))
    end }:run())
  end)

  it("allow the memory that real members use #slow", function()
    assert_passes(raft.scenario { members = 1, run = function(cluster)
      put(cluster, 1000000, 70)
    end }:run())
  end)

  it("allow a workload of more than ten minutes", function()
    assert_passes(raft.scenario { members = 1, duration = "11min",
      concurrency = 1, workload = raft.workload.register { pause = "20s" },
    }:run())
  end)

  it("give no verdict when they are reached", function()
    local bounds = require "raft.internal.harness.scenario.bounds"
    local add = bounds.add
    finally(function() bounds.add = add end)
    function bounds.add(flat) return raft.sim.mix(flat, { events_max = 50 }) end
    local result = raft.scenario {
      run = function(cluster) put(cluster, 1, 1) end }:run()
    assert.is_nil(result.violation)
    assert.matches("sim_options.events_max raises it", result.unknown, 1, true)
    bounds.add = add
    result = raft.scenario { run = function(cluster)
      for _ = 1, 65 do
        cluster:client()
      end
    end }:run()
    assert.matches("at most 64 clients", result.not_applicable)
  end)

  it("are a check if the scenario sets them", function()
    local result = raft.scenario { sim_options = { events_max = 50 },
      run = function(cluster) put(cluster, 1, 1) end }:run()
    assert.equal("events", result.violation.name)
  end)
end)

describe("a workload whose writes all fail", function()
  local workload = { model = "register" }
  function workload.client(_, cluster, process)
    local client, history = cluster:client(), cluster:history()
    local op = history:invoke(process, "write", "x", 1, cluster:now())
    assert(not client:try("propose", { "sett", "x", 1 }))
    history:fail(op, cluster:now())
  end

  it("has no verdict, and names the error", function()
    for _, nemesis in ipairs { false, raft.nemesis.pause {} } do
      local result = raft.scenario { duration = "2s", workload = workload,
        nemesis = nemesis or nil }:run()
      assert.is_false(result.ok)
      assert.matches("^no write succeeded.*5 times: .*sett",
        result.unknown)
    end
  end)
end)

describe("the faults that a run reports", function()
  local function bands_of(nemesis)
    local bands
    raft.scenario { duration = "2s", workload = raft.workload.register {},
      nemesis = nemesis }:run { watch = function(_, _, cluster)
        bands = raft.nemesis.bands(cluster)
      end }
    return bands
  end

  it("end with the workload, which heals them", function()
    local band = bands_of(raft.nemesis.pause { every = "1s", lasts = "9s" })[1]
    assert.equal(1000000, band.to - band.from)
  end)

  it("include none that changed nothing", function()
    local bands = bands_of(raft.nemesis.mix { every = "100ms",
      raft.nemesis.partition { kind = "ring", lasts = "1ms" },
      raft.nemesis.reset {} })
    assert.is_true(#bands > 0)
    for _, band in ipairs(bands) do
      assert.equal("reset", band.name)
    end
  end)
end)
