-- SPDX-License-Identifier: MIT
--
-- Tests what members, luaraft sim and luaraft lint tell about a service: how
-- full it is, and its warnings.

local Cluster = require "spec.real.cluster"
local exposition = require "spec.support.exposition"
local raft = require "raft"
local sim_command = require "spec.support.sim_command"
local workshop = require "spec.support.workshop"

local SECONDS = 'the duration 30 is in microseconds; for seconds, write "30s"'

local overriding -- the file of a service whose override passes a number

setup(function ()
  overriding = workshop.write [[local Lock = require "raft.services.lock"
    local acquire = Lock.command.acquire
    function Lock.command:acquire(name) return acquire(self, name, "", 30) end
    return (require "raft.services")]]
end)

teardown(function ()
  os.remove(overriding)
end)

describe("a member of a service #slow", function ()
  local dir, node, client, warnings

  local function serve(given)
    local is_new = not given.dir
    given.dir = given.dir or dir .. "/1"
    given.listen = Cluster.host() .. ":7101"
    function given.on_log(record)
      if record.kind == "server.warning" then
        table.insert(warnings, record.fields.why)
      end
    end
    if is_new then
      assert(raft.init { id = 1, dir = given.dir, members = { given.listen } })
    elseif not given.machine then
      given.addresses = { given.listen }
    end
    node = assert(raft.node(given))
    client = assert(raft.client { given.listen, timeout = "60s" })
  end

  local function stop()
    client:close()
    node:close()
  end

  local function await(holds)
    local ends = Cluster.now() + 60
    while true do
      local _, status = assert(node:status())
      assert(node:step "10ms")
      if holds(status) then
        return status
      end
      assert(Cluster.now() < ends, table.concat(warnings, "\n"))
    end
  end

  -- Returns all warnings, after a report of the present state.
  local function warnings_so_far()
    assert(client:propose { "put", "marks", ("x"):rep(10000) })
    local before = await(function (status) return status.service_bytes end)
    assert(client:propose { "put", "marks", ("x"):rep(20000) })
    await(function (status)
      return status.service_bytes > before.service_bytes + 20000
    end)
    return table.concat(warnings, "\n")
  end

  before_each(function ()
    dir, warnings = Cluster.folder(), {}
  end)

  after_each(function ()
    stop()
    Cluster.sh("rm -r " .. dir)
  end)

  it("shows the usage, and has a trouble before each limit", function ()
    serve { machine = "raft.services", machine_options = { bytes = 100000,
      timers = 1, waiters = 1, claim = "1h" } }
    await(function (s) return s.service_bytes and not s.troubles[1] end)
    assert(client:propose { "put", "mail", ("x"):rep(85000) })
    assert(client:propose { "acquire", "a", "ann", "1h" })
    assert(client:propose { "line.try", { "acquire", "a", "bob", "1h" } })
    local status = await(function (s) return s.service_waiters == 1 end)
    local names = {}
    for i, trouble in ipairs(status.troubles) do
      names[i] = trouble.name
    end
    assert.same({ "service_almost_full", "waiters_almost_full",
      "timers_almost_full" }, names)
    assert.equal(100000, status.service_bytes_limit)
    local served = exposition.read(select(2, node:metrics()))
    for name in ("bytes limit_bytes waiters waiters_limit timers timers_limit")
      :gmatch "%S+" do
      assert.truthy(served["raft_service_" .. name], name)
    end
  end)

  it("has a trouble while a timer has failed, and an operator", function ()
    serve { machine = workshop.write([[
      local Own = require("raft.service").new()
      function Own.command:set(kind, count)
        for key = 1, count do self:after(0, kind, key) end
      end
      function Own.command:mend() self.is_mended = true end
      function Own.timer:ring() assert(self.is_mended, "no\nbell") end
      Own.timer.chime = Own.timer.ring
      return Own]], dir .. "/own.lua") }
    local function timers(words)
      return Cluster.sh(("%s timers --dir %s/1 --timeout 60s %s"):format(
        Cluster.COMMAND, dir, words))
    end
    assert(client:propose { "set", "ring", 1200 })
    assert(client:propose { "set", "chime", 2 })
    local status = await(function (s)
      return s.service_failed_timers == 1202
    end)
    local trouble = status.troubles[1]
    assert.same({ "timers_failed", "warning" },
      { trouble.name, trouble.severity, trouble.code })
    assert.matches("1202.* ring%(1%): .*no%?bell$", trouble.text)
    assert.matches("\nraft_service_failed_timers%b{} 1202\n",
      (select(2, node:metrics())))
    local exit, said = Cluster.sh(("%s upgrade %s/own.lua --dir %s/1 --dry-run")
      :format(Cluster.COMMAND, dir, dir))
    assert.equal(0, exit, said)
    assert.matches("remark: timers [^\n]* 1202 in all[^\n]*\n  ring%(1%): ",
      said)
    assert.equal(150, #select(2, client:failed_timers { limit = 150 }))
    assert.matches('^{[^\n]*"key":2,"kind":"chime"[^\n]*}%s*$',
      (select(2, timers "chime 2")))
    assert.same({ 2, 1, 0 }, { (timers "--drop"), (timers "ring 7 --retry"),
      (timers "chime --drop") })
    assert(client:propose { "mend" })
    assert.same({ true, { count = 1200, failed = 0 } },
      { client:retry_timers() })
    await(function (s) return not s.troubles[1] end)
  end)

  it("shows the built-in gauges, and no user's of the same names", function ()
    serve { machine = workshop.write([[
      local service = require "raft.service"
      local Own = service.new((require "raft.services.lock"))
      service.gauge(Own, "locks", function () return 10 end)
      service.gauge(Own, "jobs", function () return 4711 end)
      return Own]], dir .. "/own.lua") }
    assert(client:propose { "acquire", "a", "ann", "1h" })
    local status = await(function (s) return s.service_locks == 1 end)
    assert.same({}, { status.service_jobs, status.service_keys })
    assert.matches("\nraft_service_locks%b{} 1\n", (select(2, node:metrics())))
  end)

  it("is the only kind of machine that gets timers.retry", function ()
    serve { machine = "docs/examples/tally.lua" }
    assert.equal("unsupported", (select(3, client:retry_timers())))
  end)

  it("logs a warning once, and none of the default limits", function ()
    serve { machine = overriding }
    assert(client:propose { "acquire", "a", "ann", "1h" })
    await(function () return warnings[1] end)
    assert(client:propose { "acquire", "b", "ann", "1h" })
    assert.equal(SECONDS, warnings_so_far())
  end)

  for memory, advice in pairs { ["512MiB"] = "give %-%-memory 1024MiB",
    ["2GiB"] = "raise bytes" } do
    it("warns if bytes does not fit --memory " .. memory, function ()
      serve { machine = "raft.services", memory = memory }
      assert.matches("^[^\n]*" .. advice .. "[^\n]*$", warnings_so_far())
    end)
  end

  it("does not judge bytes if the service has no account", function ()
    serve { memory = "64MiB", machine = workshop.write([[
      local S = require("raft.service").new()
      function S.command:hold(name, ttl) self:after(ttl or 30, "end", name) end
      S.timer["end"] = function() end
      return S]], dir .. "/holds.lua") }
    for count = 1, 2 do -- the second report is surely of the present state
      assert(client:propose { "hold", count, "1h" })
      await(function (status) return status.service_timers == count end)
    end
    assert(client:propose { "hold", "last" })
    await(function () return warnings[#warnings] == SECONDS end)
    assert.same({ SECONDS }, warnings)
  end)

  it("judges no limit before it knows the cluster's options", function ()
    local at = Cluster.host()
    assert(raft.init { id = 1, dir = dir .. "/1",
      members = { at .. ":7101", at .. ":7102" } })
    serve { machine = "raft.services", memory = "64MiB", dir = dir .. "/1" }
    await(function (status) return status.service_bytes end)
    assert.not_matches("does not fit", table.concat(warnings))
  end)

  it("warns of a state without a limit, until it has one", function ()
    Cluster.sh("tar -xzf spec/fixture/services/c24d013f.tar.gz -C " .. dir)
    local data = dir .. "/services/data"
    serve { dir = data }
    await(function () return warnings[1] end)
    -- The name "bytes" would go to the init of a user's service.
    local options = warnings[1]:match
      [[no limit.*%-%-set%-options ('{"service%.bytes":.*')$]]
    assert.same({ 0 }, { (Cluster.sh(("%s upgrade raft.services --dir %s"
      .. " --set-options %s"):format(Cluster.COMMAND, data, options))) })
    stop()
    warnings = {}
    serve { dir = data }
    assert.equal("", warnings_so_far())
  end)
end)

describe("a service's warning", function ()
  local WARNS = [[
    local running = require "raft.service.running"
    local Own = require("raft.service").new()
    function Own.command:warn(text) running.warn("spec", text) end
    return Own]]

  it("cannot forge a line", function ()
    local machine = assert(workshop.open(WARNS))
    machine:apply { { command = { "warn", "a\n\0\27\226" .. ("b"):rep(999) } } }
    assert.same({ "a????" .. ("b"):rep(234) }, machine:warnings())
    machine:close()
  end)

  it("is not asked of a function of the user", function ()
    local machine = assert(workshop.open((WARNS:gsub("return Own", [[
      Own["service.report"] = function (self) self.asked = true end
      return Own]]))))
    local before = machine:digest()
    assert.is_nil(machine:warnings())
    assert.equal(before, machine:digest())
    machine:close()
  end)

  it("outlives the simulated members that had it", function ()
    local result = raft.scenario { machine = overriding, settle = false,
      members = 1, run = function (cluster)
        cluster:client():propose { "acquire", "a", "ann", "1h" }
        cluster:kill(1)
      end }:run()
    assert.same({ SECONDS }, result.warnings)
  end)

  it("is not given for a short duration that had a unit", function ()
    local result = raft.scenario { machine = "raft.services", settle = false,
      members = 1, run = function (cluster)
        assert(cluster:client():propose { "lease.grant", "5ms" })
      end }:run()
    assert.same({}, result.warnings or {})
  end)

  it("is printed once by sim and by lint, which pass #once", function ()
    local folder = sim_command.open()
    finally(function () folder:close() end)
    folder:write("m.lua", [[
      local service = require "raft.service"
      local Own = service.new()
      function Own.command:nap() return service.duration(30) end
      function Own.commands() return { "nap" } end
      return Own]])
    folder:write("s.lua", [[return require "raft".scenario { machine = "m.lua",
      run = function (cluster) cluster:client():propose { "nap" } end }]])
    local code, out, err = folder:sim "s.lua --seeds 1..4 --jobs 2"
    assert.same({ 0, "warning: m.lua:3: " .. SECONDS .. " (4 times)" },
      { code, err:match "^[^\n]*" })
    assert.matches("\n4 seeds ran; failures: none; warnings: 1\n$", out)
    code, out = folder:shell "luaraft lint m.lua --commands 10"
    assert.equal(0, code, out)
    assert.matches(SECONDS .. ".*: fine after .*; warnings: 1\n$", out)
  end)
end)
