-- SPDX-License-Identifier: MIT
--
-- Renamed options, functions and flags must still work under their old names.

local arguments = require "raft.cli.arguments"
local bounds = require "raft.node.limits"
local command_line = require "spec.support.command_line"
local core = require "raft.core"
local raft = require "raft"

local unpack = table.unpack or unpack -- luacheck: ignore

-- Calls fn with raft.core[name] replaced by a stub. Returns the argument that
-- the stub received.
local function given_to(name, fn)
  local original, got = core[name], nil
  core[name] = function (given) -- luacheck: ignore 122
    got = given
    return nil, "not now", "busy"
  end
  local ok, message = pcall(fn)
  core[name] = original -- luacheck: ignore 122
  assert(ok, message)
  return got
end

describe("an earlier name means the same:", function ()
  it("deadline and timeout, of clients", function ()
    for name, us in pairs { deadline = 3e6, timeout = 3e6 } do
      local client = raft.client { "127.0.0.1:1", [name] = "3s" }
      assert.equal(us, client.deadline)
      for _, verb in ipairs { "propose", "query" } do
        local _, _, code = client[verb](client, 1, { [name] = "1ms" })
        assert.is_string(code)
      end
      assert.is_nil((client:status(1, { [name] = "1ms" })))
      client:close()
    end
    assert.has_error(function ()
      raft.client { "127.0.0.1:1", deadline = "3s", timeout = "4s" }
    end)
  end)

  it("deadline and timeout, of workloads and clients of scenarios",
    function ()
      for _, name in ipairs { "deadline", "timeout" } do
        local workload = raft.workload.register { [name] = "3s" }
        assert.equal(3e6, workload.options.timeout)
        local result = raft.scenario { run = function (cluster)
          cluster:await_leader()
          local client = cluster:client { [name] = "2s" }
          client:propose({ "set", "x", 1 }, { [name] = "1s" })
          assert(client:query({ "get", "x" }, { [name] = "1s" }) == 1)
          cluster:partition({ 1 }, { 2 }, { 3 })
          local began = cluster:now()
          client:try("propose", { "set", "x", 1 }, { [name] = "100ms" })
          assert(cluster:now() - began < 200000)
        end }:run()
        assert.is_true(result.ok, result.violation and result.violation.text)
      end
    end)

  it("options and machine_options, of raft.node", function ()
    for _, name in ipairs { "options", "machine_options" } do
      local got = given_to("node_start", function ()
        raft.node { dir = "d", machine = "raft.kv", [name] = { a = 1 } }
      end)
      assert.same({ a = 1 }, got.machine.options)
    end
  end)

  it("options and machine_options, of admin:upgrade", function ()
    assert.error_matches(function ()
      raft.admin("d"):upgrade { machine = "raft.kv", options = {},
        machine_options = { 1 } }
    end, "are the same: expected one of them")
  end)

  it("nodes and members, of raft.init", function ()
    assert.error_matches(function ()
      raft.init { id = 1, dir = "d", nodes = "1=a:1", members = "1=b:1" }
    end, "are the same: expected one of them")
  end)

  it("nodes and members, of chaos runs", function ()
    assert.error_matches(function ()
      require("raft.chaos").run(raft.scenario { run = function () end },
        { nodes = 3, members = 4 })
    end, "are the same: expected one of them")
  end)

  it("nodes and members, options and sim_options, of scenarios", function ()
    local function hash(given, run)
      function given.run(cluster)
        assert(#cluster:members() == 4)
        cluster:await_leader()
      end
      return raft.scenario(given):run(run).trace_hash
    end
    local expected = hash { nodes = 4, options = { heartbeat_us = 20000 } }
    assert.equal(expected, hash { members = 4,
      sim_options = { heartbeat = "20ms" } })
    for _, run in ipairs { { nodes = 4 }, { members = 4 } } do
      assert.equal(expected, hash({ sim_options = { heartbeat = "20ms" } },
        run))
    end
    assert.error_matches(function () hash { nodes = 3, members = 4 } end,
      "options members and nodes are the same: expected one of them")
  end)

  it("members and nodes, and the timings, of raft.sim", function ()
    local sim = raft.sim
    assert.same(
      sim.read_options({ members = 4, heartbeat_us = 1, election_us = 2,
        election_spread_us = 3, check_quorum_us = 4, lease_us = 5,
        duration_us = 6, deadline_us = 7 }, 1),
      sim.read_options({ nodes = 4, heartbeat = "1us",
        election_timeout = "2us", election_spread = "3us",
        check_quorum = "4us", lease = "5us", duration = "6us",
        timeout = "7us" }, 1))
    assert.equal(5, sim.mix({ nodes = 4 }, { members = 5 }).members)
    assert.equal(4, sim.mix({ members = 5 }, { nodes = 4 }).members)
  end)

  it("the fields of a schedule", function ()
    local result = raft.sim.run { members = 4, seed = 2, clients = 1,
      duration = "1s", record = 1 }
    local made = result.schedule
    local other = { members = made.nodes, sim_options = made.options,
      seed = made.seed, schedule = made.schedule }
    assert.equal(result.trace_hash, raft.sim.replay(made).trace_hash)
    assert.equal(result.trace_hash, raft.sim.replay(other).trace_hash)
    assert.matches("\n  members = 4,\n.*\n  sim_options = {\n",
      raft.schedule.text(made))
  end)

  it("world and new_runtime of scenario:run", function ()
    for _, name in ipairs { "world", "new_runtime" } do
      local scenario = raft.scenario { run = function () end }
      assert.error_matches(function ()
        scenario:run { [name] = function () error "was called" end }
      end, "was called")
    end
  end)

  it("--dir and --tls of luaraft cert", function ()
    for _, flag in ipairs { "--dir", "--tls" } do
      local words = { "cert", "authority", flag, "d" }
      assert.equal("d", assert(arguments.read("1", words)).tls)
    end
  end)

  it("the profiles handovers and transfers", function ()
    assert.is_table(raft.sim.profiles.transfers)
    assert.equal(raft.sim.profiles.transfers, raft.sim.profiles.handovers)
  end)

  it("the arguments of simulated clients, one by one or as a table",
    function ()
      local function run(...)
        local simulation = raft.sim.new { members = 3 }
        simulation:start_all()
        simulation:await_leader()
        local client = simulation:client()
        client:query({ "get", "x" }, ...)
        local done = client:wait()
        assert(done.ok, done.code)
        simulation:close()
        return done
      end
      assert.same(run("stale", 5e6), run { read = "stale", timeout = "5s" })
      assert.same(run("read", 5e6), run { deadline = "5s" })
      assert.same(run(), run {})
      assert.same(run("stale"), run { read = "stale", max_age = "1s" })
    end)

  it("close_us and close, and all limits of time", function ()
    local count = 0
    for _, limit in ipairs(core.limits) do
      if limit.unit == "microseconds" then
        local name = limit.name:match "^(.*)_us$"
        count = count + 1
        for _, given in ipairs { { [name] = "2s" }, { [limit.name] = "2s" } }
        do
          assert.same({ [limit.name] = 2e6 }, bounds.limits("f", given, 1))
          assert.same({ [limit.name] = 2e6 }, bounds.plain_limits(given))
        end
      end
    end
    assert.is_true(count > 0)
  end)
end)

describe("raft.join", function ()
  it("takes limits, as raft.init does", function ()
    local ask = core.ask
    core.ask = function (_, method) -- luacheck: ignore 122
      return method == "status" and { used = 3 } or "entry"
    end
    local got = given_to("node_join", function ()
      raft.join { id = 4, dir = "d", to = { "127.0.0.1:1" },
        limits = { segment_bytes = "64KiB" } }
    end)
    core.ask = ask -- luacheck: ignore 122
    assert.same({ segment_bytes = 65536 }, got.limits)
  end)
end)

describe("luaraft: an earlier flag means the same:", function ()
  local function read(...)
    local given, message = arguments.read("1", { ... })
    return given or error(message)
  end

  it("--options and --machine-options, --nodes and --members", function ()
    assert.same(read("serve", "m", "--dir", "d", "--machine-options", "[1]"),
      read("serve", "m", "--dir", "d", "--options", "[1]"))
    for _, command in ipairs { "sim", "chaos" } do
      assert.same(read(command, "f", "--members", "5"),
        read(command, "f", "--nodes", "5"))
    end
  end)

  -- Runs a command line with mocks of raft.admin and raft.inspect. Returns the
  -- exit code, the output and the calls to the mocks.
  local function run(...)
    local called = {}
    local function method(name, result)
      return function (_, argument)
        called[#called + 1] = { name, argument }
        return true, result
      end
    end
    local operator = { transfer = method("transfer", { leader = 3 }),
      snapshot = method("snapshot", { index = 9 }) }
    local code, out = command_line.run({ ... }, setmetatable({
      admin = function (dir)
        called[#called + 1] = dir.dir or dir
        return operator
      end,
      inspect = function (dir, given)
        called[#called + 1] = { dir, given.blocks }
        return nil, "nothing there", "not_found"
      end }, { __index = raft }))
    return { code, out, called }
  end

  it("transfer --to and --member", function ()
    assert.same({ 0, '{"leader":3}\n', { "d", { "transfer", 3 } } },
      run("transfer", "--dir", "d", "--member", "3"))
    assert.same(run("transfer", "--dir", "d", "--member", "3"),
      run("transfer", "--dir", "d", "--to", "3"))
  end)

  it("a directory with and without --dir", function ()
    assert.same({ 0, '{"index":9}\n', { "d", { "snapshot" } } },
      run("snapshot", "d"))
    assert.same(run("snapshot", "d"), run("snapshot", "--dir", "d"))
    assert.same({ 1, "", { { "d", true } } }, run("wal", "d", "verify"))
    for _, words in ipairs { { "wal", "--dir", "d", "verify" },
      { "wal", "verify", "--dir", "d" }, { "wal", "verify", "d" } } do
      assert.same({ 1, "", { { "d", true } } }, run(unpack(words)))
    end
    assert.same({ 1, "", { { "d", false } } }, run("wal", "--dir", "d"))
    for _, words in ipairs { { "snapshot" }, { "snapshot", "d", "--dir", "d" },
      { "wal" }, { "wal", "d", "look" }, { "wal", "--dir", "d", "d", "verify" },
      { "wal", "d", "--from", "2" } } do
      assert.same({ 2, "", {} }, run(unpack(words)))
    end
  end)
end)
