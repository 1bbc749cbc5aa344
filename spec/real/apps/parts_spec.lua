-- SPDX-License-Identifier: MIT
--
-- Checks the set-up and the crashes of an application's parts, and that reports
-- and replays name them.

local Cluster = require "spec.real.cluster"
local Runs = require "spec.real.chaos_runs"
local input = require "raft.internal.support.input"
local needs = require("raft.internal.chaos.external.needs").new {
  driver = { faults = {} }, owns_process = true }

local it_with_links = needs:network() and pending or it
local it_with_disks = needs:device "disk" and pending or it

local HEAD = [[
local nemesis, IDLE = raft.nemesis, { "sleep", 600 }
local function part(o)
  o[1], o[2], o.ready = "/usr/bin/python3", "files.py", "/PORT"
  return o
end
local function api(cluster, method, path, body)
  return (select(2, assert(cluster:http("api", method, path, body,
    { timeout = "60s" }))))
end
return raft.scenario { members = 1, %s }]]

describe("a part of an application #once", function()
  local runs

  before_each(function()
    runs = Runs.new()
    Cluster.sh("cp spec/real/apps/files.py " .. runs.dir)
  end)

  after_each(function() runs:close() end)

  local function run(expected, text, flags)
    local code, said = runs:run(runs:scenario("test", HEAD:format(text))
      .. (flags or ""))
    assert.equal(expected, code, said)
    return said
  end

  it("gets the shared env, and is set up once before all", function()
    run(0, [[env = { A = "${STORE_HOST}:$STORE_PORT $$x", B = 1, C = 2 },
    apps = { api = part { env = { B = "$PORT" } }, worker = { "sleep", 600,
      count = 2, setup = 'echo $C >> "$APP_DIR/../2/log"' } },
    run = function(cluster)
      assert(api(cluster, "GET", "/A")
        == api(cluster, "GET", "/STORE_ADDRESSES") .. " $x")
      assert(api(cluster, "GET", "/B") == "$PORT")
      cluster:kill "worker"
      cluster:restart "worker"
      assert(api(cluster, "GET", "/log") == "2\n")
    end]])
  end)

  it("expands the defaults of variables as a shell does", function()
    run(0, [[env = { A = "${PORT:-1} ${NO_SUCH:-${PORT:?unset}}0 $${PORT:-1}"
      .. " ${LUARAFT_TLS:-a}${LUARAFT_TLS-b} ${PATH:+c}${NO_SUCH+d}" },
    apps = { api = part {} }, run = function(cluster)
      local port, got = api(cluster, "GET", "/PORT"), api(cluster, "GET", "/A")
      assert(got == port .. " " .. port .. "0 ${PORT:-1} a c", got)
    end]])
  end)

  it("is not set up if its store cannot start", function()
    assert.matches("member 1 has ended; its log ends with: why", run(1, [[
    driver = { name = "broken",
      start = function() return { "sh", "-c", "echo why; exit 1" } end },
    apps = { api = part { setup = { "false" } } }, run = print]]))
  end)

  it("names a failed setup and an unknown variable #all", function()
    assert.matches("api: its set%-up has ended with exit 1", run(1,
      'apps = { api = part { setup = { "false" } } }, run = print'))
    assert.matches("STORE_PORT, got $STOR", run(1,
      'env = { A = "$STOR" }, apps = { api = IDLE }, run = print'), 1, true)
  end)

  it_with_disks("loses unsynced data in a crash, not in a kill #all", function()
    local said = run(3, [[apps = { api = part { disk = true },
      idle = { "sleep", 600, disk = true } }, run = function(cluster)
      api(cluster, "PUT", "/synced", "a")
      api(cluster, "PUT", "/other", "b")
      cluster:kill "api"
      cluster:restart "api"
      assert(api(cluster, "GET", "/other") == "b")
      nemesis.crash { target = "api", lasts = "1ms" }:once(cluster)
      assert(api(cluster, "GET", "/synced") == "a")
      assert(api(cluster, "GET", "/other") == "")
      cluster:crash "idle"
    end]])
    assert.matches("crashes of idle could lose no data", said)
    assert.not_matches("crashes of api", said)
  end)

  it_with_links("crashes in silence, as a store does from 1.6 on #all",
  function()
    local TEXT = [[apps = { api = part {}, pay = part {} },
    run = function(cluster)
      api(cluster, "LINK", "/PAY")
      cluster:crash "pay"
      assert(api(cluster, "HEAR", "/0.2") == "silence")
      api(cluster, "LINK", "/STORE")
      cluster:crash(1)
      assert(api(cluster, "HEAR", "/0.2") == "silence")
      cluster:restart { "store", "pay" }
      cluster:client():propose { "set", "x", 1 }
      cluster:http("pay", "GET", "/PORT", nil, { timeout = "60s" })
      api(cluster, "LINK", "/STORE")
      api(cluster, "LINK", "/PAY")
    end, machine = "raft.kv"]]
    run(0, TEXT)
  end)

  it("may use a store whose driver has no call #all", function()
    local TEXT = [[apps = { api = IDLE }, run = function(cluster) %s end,
      driver = { ready = function() return true end, start = function(place)
        return { "/usr/bin/python3", "-m", "http.server", "-d", place.dir,
                 "-b", place.host, place.port }
      end }]]
    run(0, TEXT:format "")
    assert.matches("expected a function 'call'",
      run(1, TEXT:format 'cluster:client():propose { "x" }'))
  end)

  it("is called by workload.custom #all", function()
    local TEXT = [[apps = { api = part {} }, duration = "1s", concurrency = 1,
    workload = raft.workload.custom { model = "register", keys = 1,
      refusals = { read = "404" }, operations = {
        read = function() return { http = { "api", "GET", %q } } end,
        write = function(_, n)
          return { http = { "api", "PUT", "/x", "v" .. n }, value = "v" .. n }
        end } }]]
    run(0, TEXT:format "/x")
    assert.matches("not linearizable", run(1, TEXT:format "/y"))
  end)

  it_with_links("has its idle link doubted, and named also in a replay #all",
  function()
    local TEXT = [[duration = "1500ms", apps = { %s pay = IDLE,
      web = { "sh", "-c", "while echo tick; do sleep 0.05; done" } },
    workload = raft.workload.register { pause = "50ms" },
    nemesis = nemesis.all {
      nemesis.partition { target = "web", from = "pay", on = "tick" },
      nemesis.reset { target = "pay", every = "300ms" },
      nemesis.custom { name = "own", target = "pay", every = "300ms",
        act = function(cluster, id) assert(id == cluster:ids "pay"[1]) end } }]]
    local first, second = runs.dir .. "/first", runs.dir .. "/second"
    assert.matches("partitions of pay have stopped no packets",
      run(3, TEXT:format "", " --keep " .. first))
    runs:scenario("test", HEAD:format(TEXT:format "added = IDLE,"))
    local _, said = runs:run(first .. "/replay.lua --keep " .. second)
    assert.matches("inconclusive: the partitions of pay", said)
    for _, dir in ipairs { first, second } do
      local page = input.read(dir .. "/page.html")
      assert.truthy(page:find '"web from pay"', dir)
      assert.truthy(page:find '"pay to store"', dir)
    end
  end)
end)
