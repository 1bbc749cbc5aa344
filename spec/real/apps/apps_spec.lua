-- SPDX-License-Identifier: MIT
--
-- Checks the processes of the option 'apps', their faults, and calls to them.

local Cluster = require "spec.real.cluster"
local Runs = require "spec.real.chaos_runs"
local core = require "raft.core"
local installed = require "spec.real.installed"
local process = require "spec.real.process"

local it_with_links = require("raft.internal.chaos.hosts").obstacle()
  and pending or it
local it_with_redis = installed("redis") and it or pending

local HEAD = [[
local PYTHON, ECHO, LONG = "/usr/bin/python3", %q, { timeout = "60s" }
local API = { PYTHON, ECHO, ready = "/" }
local function get(cluster, name, path)
  return (select(2, assert(cluster:http(name, "GET", path or "/", nil, LONG))))
end
local function code_of(cluster, name)
  return (select(3, cluster:http(name, "GET", "/", nil, { timeout = "1s" })))
end
return raft.scenario { members = %d, %s }]]

describe("an application #once", function()
  local runs

  before_each(function()
    runs = Runs.new()
    Cluster.sh("cp spec/real/apps/echo.py docs/clients/luaraft_client.py "
      .. runs.dir)
  end)

  after_each(function() runs:close() end)

  local function write(text, members)
    return runs:scenario("test",
      HEAD:format(runs.dir .. "/echo.py", members or 1, text))
  end

  local function run(expected, text, members)
    local code, said = runs:run(write(text, members))
    assert.equal(expected, code, said)
    assert.same({}, process.find(runs.dir .. "/echo.py"))
    return said
  end

  it("is called, paused, killed and restarted by name", function()
    local said = run(0, [[apps = { api = { PYTHON, ECHO, count = 2,
      env = { A = 7, ["log.level"] = 8 } } },
    run = function(cluster)
      assert(cluster:leader() == 1 and #cluster:members() == 1)
      assert(table.concat(cluster:ids { "api", "store" }) == "231")
      local _, got = cluster:http("api-2", "POST", "/", { id = 1 }, LONG)
      assert(got.body == '{"id":1}')
      assert(got.headers["Content-Type"] == "application/json")
      assert(got.env.A == "7" and got.env.APP_NAME == "api-2")
      assert(got.env["log.level"] == "8")
      assert(got.env.API_ADDRESSES:match ",.*:(.*)" == got.env.PORT)
      cluster:pause "api-2"
      assert(code_of(cluster, "api-2") == "timeout")
      cluster:kill "api-2"
      assert(code_of(cluster, "api-2") == "unreachable")
      for _ = 1, 8 do assert(get(cluster, "api").env.APP_NAME == "api-1") end
      cluster:heal_all()
      assert(get(cluster, "api-2").pid ~= got.pid)
    end]])
    assert.not_matches("not checked", said)
  end)

  it_with_links("loses its link to the store, and not its clients", function()
    run(0, [[apps = { api = API }, run = function(cluster)
      local nemesis = raft.nemesis
      for _, fault in ipairs {
        nemesis.partition { target = { "api" }, lasts = "1h" },
        nemesis.partition { target = "leader", from = "api", lasts = "1h" },
        nemesis.slow_link { target = "api", by = "500ms", lasts = "1h" },
      } do
        local running = cluster:spawn(fault.once, fault, cluster)
        assert(get(cluster, "api", "/store/0.2") == false)
        running:stop()
        cluster:heal()
        assert(get(cluster, "api", "/store/20") == true)
      end
      nemesis.reset { target = "api" }:once(cluster)
      cluster:network { loss = "100%" }
      assert(code_of(cluster, "api") == "unreachable")
    end]])
  end)

  it("fails the run if it exits, unless it may #all", function()
    local TEXT = [[apps = { api = { PYTHON, ECHO, may_exit = %s } },
    run = function(cluster)
      local _, _, code = cluster:http("api", "POST", "/exit", nil, LONG)
      assert(code == "unknown")
      repeat cluster:sleep "50ms" until cluster:http("api", "GET", "/")
    end]]
    assert.matches("api has ended with exit 3.*goodbye",
      run(1, TEXT:format "false"))
    run(0, TEXT:format "true")
  end)

  it("reports a missing program and an unknown name", function()
    assert.matches("api cannot be started", run(1, [[run = function() end,
      apps = { api = { "no-such-program", ready = "/" } }]]))
    assert.matches('or api, got .*"apo"', run(2, [[apps = { api = API },
      workload = raft.workload.register {},
      nemesis = raft.nemesis.kill { target = "apo", on = "x" }]]))
  end)

  it("keeps all its output, which a failure quotes escaped", function()
    assert.matches("ends with: first \\x1B[2J \\xF6 (", run(1, [[apps = {
      worker = { "sh", "-c",
        "echo first; printf '\\033[2J \\366' > /dev/stderr; exit 3" } },
      run = function(cluster) cluster:sleep "1min" end]]), 1, true)
    local log = runs.dir .. "/test-1-chaos/members/2.log"
    assert(core.file_look(log) and not core.file_look(log .. ".pipe"))
  end)

  it("has the status named with which it is not ready #all", function()
    assert.matches("does not succeed (HTTP status 301)", run(1, [[
      run = function() end, apps = { api = { PYTHON, ECHO, ready = (function()
        require("raft.internal.chaos.apps.cluster").limits.ready_us = 4e6
        return "/status/301"
      end)() } }]]), 1, true)
  end)

  -- Acknowledges one order. The next gets the status 503, and all others %d.
  local ORDERS = [[apps = { api = API }, duration = "1s", concurrency = 1,
    workload = raft.workload.exactly_once { pause = "10ms", quiet = "1ms",
      converge = "1s", effects = function() return { 1001 }, 0 end,
      call = function(_, id, cluster)
        local status = ({ 200, 503 })[id - 1000] or %d
        return cluster:http("api", "POST", "/status/" .. status) == 200
      end }, %s]]

  local function run_strictly(expected, status, more)
    local code, said = runs:run(write(ORDERS:format(status, more or ""))
      .. " --strict")
    assert.equal(expected, code, said)
    return said
  end

  it("must recover, and has each status counted by itself #all", function()
    local said = run_strictly(1, 500)
    assert.matches("no operation was acknowledged .*HTTP status 500", said)
    assert.matches("error, 1 time: http: HTTP status 503", said)
  end)

  it("may be sold out, and is told that no fault has hit it #all", function()
    local said = run_strictly(0, 409)
    assert.matches("remark: .*the last refusal: HTTP status 409", said)
    assert.matches('not checked: .*nemesis.kill { target = { "api" } }', said)
  end)

  it_with_redis("has a verdict under --strict with a driver #full", function()
    local REDIS = 'driver = "redis", settle = false, '
    assert.matches("none hit a process of apps", run_strictly(0, 500, REDIS))
    assert.matches("warning: the nemesis has injected no fault", run_strictly(1,
      500, REDIS .. 'nemesis = raft.nemesis.kill { every = "1h" }'))
  end)

  it("calls under its own name, or else as chaos #all", function()
    runs:write("names", [[local S = require("raft.service").new()
      function S.command:work() return "worked" end
      function S.command:look() return "looked" end
      require("raft.callers").allow(S, { work = "worker", look = "chaos" })
      return S]])
    local path = write [[machine = "names.lua", apps = (function()
      local CALLS = "import luaraft_client as l, sys, time\n"
        .. "c = l.Client(timeout=60)\n"
        .. "while True: print(c.propose(sys.argv[1:])); time.sleep(0.05)"
      return { worker = { PYTHON, "-c", CALLS, "work", caller = "worker" },
               other = { PYTHON, "-c", CALLS, "look" } }
    end)(), run = function(cluster)
      cluster:client { caller = "worker" }:propose { "work" }
      for _, word in ipairs { "worked", "looked", "looked", "looked" } do
        cluster:await(word, nil, "60s")
      end
    end]]
    local code, said = runs:run(path .. " --tls")
    assert.equal(0, code, said)
    assert.matches("caller of worker needs .*%-%-tls", (select(2,
      runs:run(path))))
  end)

  local BUSY = [[machine = "count.lua", apps = { worker = { PYTHON, "-c",
    "import luaraft_client as l\nc = l.Client(timeout=60)\n"
      .. "while True: print('got', c.propose(['add']))", count = 3 } },
    run = function(cluster)
      for _ = 1, 5 do cluster:await("got %d", nil, "60s") end
    end]]

  local function write_counter(most)
    runs:write("count", ([[local service = require "raft.service"
      local S = service.new()
      function S:init() self.n = 0 end
      function S.command:add() self.n = self.n + 1 return self.n end
      service.invariant(S, "is small", function(self) return self.n < %s end)
      return S]]):format(most))
  end

  it("can break an invariant of its store #all", function()
    write_counter(3)
    assert.matches("is small", run(1, BUSY))
  end)

  it("may keep writing while the store settles, also with TLS #all",
  function()
    write_counter "1e9"
    local code, said = runs:run(write(BUSY, 3) .. " --tls")
    assert.equal(0, code, said)
  end)

  for _, signal in ipairs { "INT", "KILL" } do
    it("leaves no process behind after SIG" .. signal, function()
      local pid = runs:start(write [[apps = { api = API, worker = API },
      run = function(cluster)
        cluster:pause "worker"
        cluster:sleep "5min"
      end]])
      Runs.wait("the pause", function()
        for _, one in ipairs(process.find(runs.dir .. "/echo.py")) do
          if process.is_stopped(one) then
            return true
          end
        end
      end)
      -- The shell that guards a paused process starts after the signal.
      Runs.wait("the guard", function()
        for _, one in ipairs(process.find "read -r line || kill") do
          if process.read(one, "stat"):match "%) %S (%d+)" == pid then
            return true
          end
        end
      end)
      Cluster.sh(("kill -%s %s"):format(signal, pid))
      runs:finish()
      Runs.wait("the processes to end", function()
        return not process.find(runs.dir .. "/echo.py")[1]
      end)
    end)
  end
end)
