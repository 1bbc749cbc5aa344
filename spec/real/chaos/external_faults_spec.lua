-- SPDX-License-Identifier: MIT
--
-- Tests that luaraft chaos injects faults into other services as it reports
-- them, and passes no run that has tested nothing.

local Cluster = require "spec.real.cluster"
local Runs = require "spec.real.chaos_runs"
local chaos = require "raft.chaos"
local needs = require "spec.support.needs"
local raft = require "raft"
local service_cluster = require "raft.internal.chaos.external.cluster"

local nemesis = raft.nemesis

-- A service that never answers. Its members run the shell command 'start'.
local function silent(start)
  return require "raft.chaos.driver.command" { name = "mute",
    start = start or "exec sleep 1000", get = "true",
    set = "echo no such command; exit 1" }
end

local IDLE = { client = function() end }

describe("luaraft chaos and the faults of other services #once", function()
  local runs, settle

  -- The services here need no time to recover.
  before_each(function()
    runs, settle = Runs.new(), service_cluster.SETTLE_US
    service_cluster.SETTLE_US = 0
  end)

  after_each(function()
    service_cluster.SETTLE_US = settle
    runs:close()
  end)

  -- Returns the result, the faults as texts, and the warnings.
  local function run(given, seed)
    local faults, warnings = {}, {}
    local result = chaos.run(raft.scenario(given), { dir = runs.dir,
      seed = seed, warn = function(text)
        warnings[#warnings + 1] = text
      end,
      watch = function(_, _, cluster)
        for i, band in ipairs(nemesis.bands(cluster)) do
          faults[i] = band.name .. " " .. table.concat(band.targets, " ")
        end
      end })
    return result, faults, warnings
  end

  it("has no verdict if no write succeeds, and shows the error", function()
    local result = run { driver = silent(), members = 1, duration = "300ms",
      workload = raft.workload.register { mix = { write = 9, read = 1 },
        timeout = "30s" } }
    assert.is_false(result.ok)
    assert.matches("^no write succeeded.*: no such command",
      result.unknown)
  end)

  it("repeats the faults of a seed", function()
    -- How often a client draws depends on the timing of a run.
    local function faults_of(draws)
      local one = { target = "any", lasts = "1ms" }
      local _, faults = run({ driver = silent(), duration = "1min",
        workload = { client = function(_, cluster)
          for _ = 1, draws do
            cluster:random(10)
          end
        end },
        nemesis = { run = function(_, cluster)
          nemesis.mix { nemesis.kill(one), nemesis.pause(one), every = "1ms" }
            :run(cluster, nil, 8)
          cluster:not_applicable "enough"
        end } }, 5)
      return faults
    end
    local faults = faults_of(2)
    assert.equal(8, #faults)
    assert.same(faults, faults_of(3))
  end)

  it("dates crash_all from the moment at which all members stop", function()
    local band, crash
    chaos.run(raft.scenario { driver = silent(), duration = "1s",
      workload = IDLE, nemesis = nemesis.limit(1,
        nemesis.crash_all { every = "1ms", lasts = "1ms" }) },
      { dir = runs.dir, watch = function(handle, _, cluster)
        band = nemesis.bands(cluster)[1]
        for _, record in ipairs(handle:fault_records()) do
          crash = crash or record.kind == "sim.crash" and record
        end
      end })
    assert.is_true(band.from < crash.time)
  end)

  it("says before the start what is not applicable", function()
    for text, one in pairs {
      ["nemesis.snapshot works only with members of luaraft, not with mute"]
        = nemesis.snapshot {},
      ["nemesis.clock on mute needs a driver with faults = { clock = true }"]
        = nemesis.clock {},
      ["nemesis.partition on mute needs a driver with faults = { network ="]
        = nemesis.mix { nemesis.partition {} },
      ['nemesis.kill { target = "leader" } on mute needs a driver that finds']
        = nemesis.kill { target = "leader" },
    } do
      local result = run { driver = silent "touch {dir}/started",
        workload = IDLE, nemesis = one }
      assert.matches(text, result.not_applicable, 1, true)
      assert.is_nil(io.open(runs.dir .. "/1/started"))
    end
  end)

  it("leaves out of a mix what the service cannot have", function()
    local everything = nemesis.everything { every = "1ms", lasts = "1ms" }
    local result, faults, warnings = run { driver = silent(),
      accept = { "no_check" }, -- only the choice of faults matters
      duration = "500ms", workload = IDLE, nemesis = everything }
    assert.is_true(result.ok, tostring(result))
    assert.is_true(#faults > 0)
    assert.matches("^faults that mute cannot have are left out: partition,"
      .. " crash, ", warnings[1])
  end)

  it("mixes in the faults of disks only if the driver opts in", function()
    local function faults_with(opted)
      local driver = silent()
      driver.faults = opted
      local _, faults = run { driver = driver, members = 1, duration = "1ms",
        workload = IDLE, nemesis = { run = function(_, cluster)
          nemesis.mix { nemesis.kill { lasts = "1ms" },
            nemesis.crash { lasts = "1ms" }, weights = { 1, 1000 } }
            :once(cluster)
        end } }
      return faults
    end
    assert.same({ "kill 1" }, faults_with(nil))
    assert.same({ "crash 1" }, faults_with { disk = true })
  end)

  -- Returns a driver whose members note, at each start, whether they can gain
  -- privileges and run under a seccomp filter; and the notes of such a process
  -- without a supervisor.
  local function telling()
    local ASK = "grep -E '^(NoNewPrivs|Seccomp)' /proc/self/status"
    return silent(ASK .. " > {dir}/new; cat {dir}/new >> {dir}/seen; exec"
      .. " sleep 1000"), select(2, Cluster.sh(ASK)):gsub("%s+$", "") .. "\n"
  end

  local function await_start(cluster)
    assert(cluster:wait_until(function()
      return (runs:read "1/seen" or "") ~= ""
    end))
    return runs:read "1/seen"
  end

  it("supervises no service whose scenario breaks no disk", function()
    local driver, plain = telling()
    local function kill(cluster)
      await_start(cluster)
      cluster:disk(1, { slow = false })
      cluster:kill(1)
    end
    for _, given in ipairs { { run = kill, settle = false },
        { duration = "1min", workload = IDLE, nemesis = {
          run = function(_, cluster)
            kill(cluster)
            cluster:not_applicable "enough"
          end } } } do
      given.driver, given.members = driver, 1
      local _, _, warnings = run(given)
      assert.same({ plain, {} }, { runs:read "1/seen", warnings })
      os.remove(runs.dir .. "/1/seen")
    end
  end)

  it("starts again, supervised, if a scenario breaks a disk", function()
    local driver, plain = telling()
    local seen = {}
    local result, _, warnings = run { driver = driver, members = 1,
      run = function(cluster)
        seen[#seen + 1] = await_start(cluster)
        cluster:crash(1)
      end }
    assert.is_true(result.ok, result.not_applicable)
    assert.same({ 2, plain }, { #seen, seen[1] })
    assert.not_equal(plain, seen[2]:sub(1, #plain))
    assert.matches("the run starts again", warnings[1])
  end)

  it("does not start again for a fault that stays impossible", function()
    local opted_out = silent()
    opted_out.faults = { disk = false }
    for _, driver in ipairs { opted_out, silent ": sudo ; exec sleep 1000" } do
      local result, _, warnings = run { driver = driver, members = 1,
        run = function(cluster) cluster:crash(1) end }
      assert.matches("cluster:crash on mute needs", result.not_applicable)
      assert.same({}, warnings)
    end
  end)

  it("does not count partitions that the members bypass", function()
    local driver = silent()
    driver.cuts = true
    assert.matches("the partitions cut nothing", run { driver = driver,
      run = function(cluster) cluster:partition(1, 2) end }.not_applicable)
  end)

  it("pauses and kills processes that have left the group", function()
    local function state(name)
      local pid = runs:read("1/" .. name)
      local file = pid and pid:find "\n"
        and io.open("/proc/" .. pid:match "%d+" .. "/stat")
      local text = file and file:read "*a" or ""
      if file then
        file:close()
      end
      return text:match "%) ([^Z])"
    end
    local function await(cluster, pattern)
      assert(cluster:wait_until(function()
        return ((state "child" or "-") .. (state "daemon" or "-")):find(pattern)
      end), pattern)
    end
    local result = run { members = 1, driver = silent [[cd {dir}
      env -i /usr/bin/setsid /bin/sh -c 'echo $$ > child; exec sleep 30' &
      (setsid sh -c 'echo $$ > daemon; exec sleep 30' &); wait]],
      run = function(cluster)
        await(cluster, "SS")
        cluster:pause(1)
        await(cluster, "TT")
        cluster:resume(1)
        await(cluster, "SS")
        cluster:kill(1)
        assert(not state "child" and not state "daemon", "not killed")
      end }
    assert.is_true(result.ok, result.violation and result.violation.text)
  end)

  local it_on_etcd = needs.program("etcd", it, pending)

  it_on_etcd("finds the leader that etcd has elected #all", function()
    local result = run { driver = "etcd", run = function(cluster)
      local first = assert(cluster:leader(), "the run began without a leader")
      cluster:partition(first, cluster:others(first))
      assert(cluster:wait_until(function()
        return (cluster:leader() or first) ~= first
      end), "the isolated member still counts as the leader")
    end }
    assert.is_true(result.ok, result.violation and result.violation.text)
  end)
end)
