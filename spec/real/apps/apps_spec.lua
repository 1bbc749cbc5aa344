-- SPDX-License-Identifier: MIT
--
-- Checks the processes of the option 'apps', their faults, and calls to them.

local Cluster = require "spec.real.cluster"
local Runs = require "spec.real.chaos_runs"
local process = require "spec.real.process"

local it_with_links = require("raft.chaos.hosts").obstacle() and pending or it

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
    run(0, [[apps = { api = { PYTHON, ECHO, count = 2, env = { A = 7 } } },
    run = function(cluster)
      assert(cluster:leader() == 1 and #cluster:members() == 1)
      assert(table.concat(cluster:ids { "api", "store" }) == "231")
      local _, got = cluster:http("api-2", "POST", "/", { id = 1 }, LONG)
      assert(got.body == '{"id":1}')
      assert(got.headers["Content-Type"] == "application/json")
      assert(got.env.A == "7" and got.env.APP_NAME == "api-2")
      assert(got.env.API_ADDRESSES:match ",.*:(.*)" == got.env.PORT)
      cluster:pause "api-2"
      assert(code_of(cluster, "api-2") == "timeout")
      cluster:kill "api-2"
      assert(code_of(cluster, "api-2") == "unreachable")
      for _ = 1, 8 do assert(get(cluster, "api").env.APP_NAME == "api-1") end
      cluster:heal_all()
      assert(get(cluster, "api-2").pid ~= got.pid)
    end]])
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

  it("fails the run if it exits, unless it may", function()
    local TEXT = [[apps = { api = { PYTHON, ECHO, may_exit = %s } },
    run = function(cluster)
      local _, _, code = cluster:http("api", "POST", "/exit", nil, LONG)
      assert(code == "unknown")
      repeat until cluster:http("api", "GET", "/")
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

  it("can break an invariant of its store", function()
    write_counter(3)
    assert.matches("is small", run(1, BUSY))
  end)

  it("may keep writing while the store settles, also with TLS", function()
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
