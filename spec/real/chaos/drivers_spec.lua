-- SPDX-License-Identifier: MIT
--
-- Tests how luaraft chaos starts a service and waits for it, and the scenarios
-- of the built-in drivers.

local Cluster = require "spec.real.cluster"
local Runs = require "spec.real.chaos_runs"
local chaos = require "raft.chaos"
local driver = require "raft.chaos.driver"
local installed = require "spec.real.installed"
local elections = require("raft.internal.chaos.external.elected").elections
local raft = require "raft"
local readiness = require "raft.internal.chaos.external.readiness"
local service_cluster = require "raft.internal.chaos.external.cluster"
local user = require "spec.real.supervisor.user"

local function it_with(name)
  return installed(name) and it or pending
end

describe("a driver #once", function()
  local runs, settle

  before_each(function()
    runs, settle = Runs.new(), service_cluster.SETTLE_US
  end)

  after_each(function()
    service_cluster.SETTLE_US = settle
    runs:close()
  end)

  -- A service that is ready once it has run the shell command 'first'.
  local function service(first, changes)
    changes[1] = { name = "mine", call = function() end,
      start = function(place)
        return { "sh", "-c", 'cd "$0"; ' .. first .. "; touch up; exec sleep"
          .. " 1000", place.dir }
      end,
      ready = function(_, place)
        return runs:read(place.id .. "/up")
      end }
    return changes
  end

  local function run(made, members, script, accept)
    local result = chaos.run(raft.scenario { driver = made, members = members,
      accept = accept, run = script or function() end }, { dir = runs.dir })
    assert.is_true(result.ok, tostring(result))
    return result
  end

  it("gives its service ports, files, an environment and a user", function()
    local ports = {}
    run(service('echo "$TEXT $(id -u)" > seen; echo more >> conf/a', {
      user = "nobody", ports = { "peer", "admin" },
      environment = { TEXT = "it's $HOME" }, settings = { size = 2 ^ 40 },
      files = function(place)
        for _, port in ipairs { place.port, place.ports.peer,
                                place.of(place.id).ports.admin } do
          ports[port] = true
        end
        return { id = place.id, ["conf/a"] = { "a", place.settings.size } }
      end }), 2)
    local own = select(2, Cluster.sh "id -u"):match "%d+"
    assert.same({ "2", "a\n1099511627776\nmore\n",
      "it's $HOME " .. (own == "0" and 65534 or own) .. "\n" },
      { runs:read "2/id", runs:read "2/conf/a", runs:read "2/seen" })
    assert.equal(6, require("raft.internal.support.messages").count(ports))
  end)

  it("sets up all members once, and durably, before any starts", function()
    local bootstraps = 0
    run(service("cat ../2/made >> seen", { faults = { disk = true },
      setup = function(place)
        return { "sh", "-c", 'echo once >> "$0/made"', place.dir }
      end,
      bootstrap = function(conn)
        bootstraps = bootstraps + 1
        return bootstraps == 1 and conn:refuse "not yet"
      end }), 2, function(cluster)
      cluster:crash(2)
      os.remove(runs.dir .. "/2/up")
    end)
    assert.same({ "once\n", "once\n", 2 },
      { runs:read "1/seen", runs:read "2/made", bootstraps })
  end)

  it("loses only what its service writes after it is ready", function()
    local made = service(":", { faults = { disk = true } })
    function made.start(place)
      return { "sh", "-c", [[cd "$0"; mkfifo go; echo a >> log; : > up
        read -r line < go; echo b >> log; : > done
        exec sleep 1000]], place.dir }
    end
    run(made, 2, function(cluster)
      Cluster.sh(("echo > %s/1/go"):format(runs.dir))
      assert(cluster:wait_until(function() return runs:read "1/done" end))
      for id = 1, 2 do
        cluster:crash(id)
        assert.equal("a\n", runs:read(id .. "/log"))
      end
    end)
  end)

  it("loses stores to a file that its service has mapped at its start",
  function()
    run({ name = "mapper", faults = { disk = true }, call = function() end,
      start = function(place)
        return { "/usr/bin/python3", "-c", [[
import mmap, os, socket, sys
os.chdir(sys.argv[1])
with open("data", "wb") as file:
    file.write(b"???")
memory = mmap.mmap(os.open("data", os.O_RDWR), 3)
memory[:] = b"old"
os.mkfifo("go")
server = socket.create_server((sys.argv[2], int(sys.argv[3])))
os.open("go", os.O_RDONLY)
memory[:] = b"new"
while True:
    server.accept()]], place.dir, place.host, place.port }
      end }, 1, function(cluster)
      Cluster.sh((": > %s/1/go"):format(runs.dir))
      assert(cluster:wait_until(function()
        return runs:read "1/data" == "new"
      end))
      cluster:crash(1)
      assert.equal("old", runs:read "1/data")
      os.remove(runs.dir .. "/1/go")
    end)
  end)

  it("gets another attempt, and more time, if its service does not answer",
  function()
    local usual, attempts = readiness.attempts.first_us, 0
    finally(function() readiness.attempts.first_us = usual end)
    readiness.attempts.first_us = 0.1e6
    run(service(":", { bootstrap = function(conn)
      attempts = attempts + 1
      conn:run { "sleep", attempts == 1 and 1000 or 0.3 }
    end }), 1)
    assert.is_true(attempts > 1)
  end)

  it("gets a warning if no member leads at the start", function()
    local usual, warnings = elections.limit_us, {}
    finally(function() elections.limit_us = usual end)
    elections.limit_us = 0.2e6
    chaos.run(raft.scenario { members = 1, run = function() end,
      driver = service(":", { leads = function() return false end }) },
      { dir = runs.dir, warn = function(text) warnings[1] = text end })
    assert.matches("^driver mine: 'leads' has found no leader", warnings[1])
  end)

  it("gets a hint if its program is for administrators", function()
    assert.matches("the program nologin on PATH, got none; add /usr/sbin to",
      select(2, runs:run(runs:scenario("sbin", [[return raft.scenario {
        driver = { binaries = { "nologin" }, start = print, call = print },
        run = print }]]), "env PATH=/usr/local/bin:/usr/bin:/bin")), 1, true)
  end)

  it("says how to install a program that is missing", function()
    assert.same({ false, "driver redis: expected the program no-such on PATH,"
      .. " got none; ask Ann" }, { pcall(driver.load, { "redis",
      binaries = { "no-such" }, install = "ask Ann" }) })
  end)

  it("gets an error for a failed set-up or a stray file", function()
    for text, changes in pairs {
      ["member 1: its set-up has ended with exit 3; its log ends with: why"]
        = { setup = function()
          return { "sh", "-c", "echo why; exit 3" }
        end },
      ["files: expected a path below the member's directory"]
        = { files = function() return { ["a/../../x"] = "" } end },
    } do
      assert.matches(text, select(2, pcall(run, service(":", changes), 1)), 1,
        true)
    end
  end)

  it("is asked whether its service is ready, in place of a wait", function()
    service_cluster.SETTLE_US = 60e6
    local result = run(service("sleep 0.2", {}), 1, function(cluster)
      assert(runs:read "1/up", "the run began too early")
      cluster:kill(1)
      os.remove(runs.dir .. "/1/up")
      cluster:settle()
      assert(runs:read "1/up", "the run went on too early")
    end)
    assert.is_true(result.now < service_cluster.SETTLE_US)
  end)

  it("that cannot tell is not blamed for the wait", function()
    service_cluster.SETTLE_US = 0.3e6
    local times = {}
    local result = run(require "raft.chaos.driver.command" {
      start = "exec sleep 1000", set = "test {value} = 2" }, 1,
      function(cluster)
      local client = cluster:client { timeout = "60s" }
      times.first = cluster:now()
      assert(not client:try("propose", { "set", "x", 1 }))
      cluster:settle()
      client:propose { "set", "x", 2 }
      times.last = cluster:now()
    end)
    assert.is_true(result.longest_us <= times.last - times.first - 0.3e6)
  end)

  it("names the leader, also during an election", function()
    local leader, elected = 1, 0
    run(service(":", { leads = function(_, place)
      return place.id == leader and raft.core.now() > elected
    end }), 3, function(cluster)
      assert(cluster:leader() == 1, "no first leader")
      cluster:kill(1)
      leader, elected = 3, raft.core.now() + 0.2e6
      assert(cluster:leader() == 3, "no second leader")
      cluster:kill(3)
      assert(cluster:leader() == nil, "a leader without a majority")
    end)
  end)

  it("counts a leader once, and forgets it at a restart", function()
    local leads = true
    local result = run(service(":", { leads = function(_, place)
      return place.id == 1 and leads
    end }), 2, function(cluster)
      cluster:sleep "300ms" -- it is asked again and again
      assert(cluster:leader() == 1, "no first leader")
      leads = false
      cluster:kill(1)
      cluster:restart(1)
      assert(cluster:status(1).role == "follower", "it leads without saying so")
    end)
    assert.equal(1, result.elections)
  end)

  it("tells a restarted member the leader on a new connection", function()
    local connections = {}
    run(service(":", { has_leader = true, appoint = function(conn)
      table.insert(connections, conn)
    end }), 1, function(cluster)
      cluster:kill(1)
      cluster:restart(1)
      assert(cluster:wait_until(function() return #connections == 2 end))
    end)
    assert.is_true(connections[1] ~= connections[2])
  end)

  it("may be made of shell commands", function()
    run({ ports = { "admin" }, environment = { WHO = "2" },
      require "raft.chaos.driver.command" {
        setup = "echo {admin} > {dir}/port", get = 'echo "$WHO"',
        start = "cp {dir}/port {dir}/up; exec sleep 1000",
        ready = "test -s {dir}/up", leads = 'test {id} = "$WHO"' } }, 2,
      function(cluster)
        assert.same({ 2, 2, "7122\n" }, { cluster:leader(),
          cluster:client { timeout = "60s" }:query { "get", "x" },
          runs:read "2/up" })
      end)
  end)

  it("can have its followers restarted for a new primary", function()
    local terms = {}
    run(service(":", { has_leader = true, restarts_followers = true,
      appoint = function() end,
      files = function(place)
        terms[place.id] = place.term
        return {}
      end }), 3, function(cluster)
      cluster:kill(3)
      cluster:transfer(2)
      cluster:transfer(3, { timeout = "100ms" })
      assert(cluster:leader() == 2, "a member that missed a term leads")
    end, { "refused_step" }) -- the second transfer must not happen
    assert.same({ 2, 1, 2 }, terms)
  end)

  it_with { binaries = { "memcached" }, start = print, call = print } (
  "#full of the manual finds that memcached forgets", function()
    local file = assert(io.open("docs/drivers.md", "rb"))
    local source = file:read "*a":match "```\n(%-%- memcached.lua.-)```"
    file:close()
    local code, said = runs:run(runs:write("memcached", source))
    assert.equal(1, code, said)
    assert.matches("not linearizable", said)
    code, said = runs:run(runs:write("calm", (source:gsub("%.kill", ".pause"))))
    assert.equal(0, code, said)
  end)

  for _, row in ipairs { { "etcd_stale", 1 }, { "redis_power", 0 },
      { "zookeeper_register", 0 }, { "zookeeper_stale", 1 },
      { "postgres_register", 0 }, { "postgres_failover", 1 } } do
    local name, expected = row[1], row[2]
    it_with(name:match "%l+") (("#full of luaraft gives %s its verdict"):format(
      name), function()
      local code, said = user.run(runs, ("%s/scripts/chaos/%s.lua"):format(
        user.ROOT, name))
      assert.equal(expected, code, said)
      assert.equal(expected == 1, said:find "not linearizable" ~= nil, said)
    end)
  end

  local COMMANDS = [[
return raft.scenario { driver = %q, members = 1, run = function(cluster)
  local client, key = cluster:client { timeout = "60s" }, "it's a/\0key"
  local function expect(result, ...)
    local got = client:propose { ... }
    assert(got == result, ("%%s gives %%s"):format(..., tostring(got)))
  end
  expect(nil, "get", key)
  expect(nil, "set", key, "'\\\0\255")
  expect("'\\\0\255", "set", key, false)
  expect(false, "get", key)
  expect(false, "cas", key, 1, 2)
  expect(true, "cas", key, false, 2)
  expect(7, "add", key, 5)
  expect(1, "append", "list", "1")
  expect("1", "get", "list")
end }
]]

  for _, name in ipairs { "postgres", "zookeeper" } do
    it_with(name) ("#full of luaraft gives " .. name .. " the commands of"
      .. " raft.kv", function()
      local code, said = runs:run(runs:scenario("kv", COMMANDS:format(name)))
      assert.equal(0, code, said)
    end)
  end

  for _, name in ipairs { "postgres", "redis" } do
    it_with(name) ((name == "redis" and "#all" or "#full")
      .. " of luaraft gives " .. name .. " transactions", function()
      run(name, 1, function(cluster)
        assert.same({ {}, { 1, 2 } }, cluster:client { timeout = "60s" }
          :propose { "txn", { { "r", "a" }, { "append", "a", 1 },
            { "append", "a", 2 }, { "r", "a" } } })
      end)
    end)
  end
end)
