-- SPDX-License-Identifier: MIT
--
-- Runs third-party services under luaraft chaos: Redis, which loses writes,
-- etcd, which does not, and services with custom drivers.

local Cluster = require "spec.real.cluster"
local Runs = require "spec.real.chaos_runs"
local core = require "raft.core"
local needs = require "spec.support.needs"
local processes = require "spec.real.process"
local whole_file = require "spec.support.whole_file"

local LUA = rawget(_G, "jit") and "luajit" or "lua" .. _VERSION:match "%d.%d"

describe("luaraft chaos on other services #once", function ()
  local runs, root

  before_each(function ()
    runs = Runs.new()
    root = select(2, Cluster.sh "pwd"):gsub("%s+$", "")
  end)

  after_each(function ()
    runs:close()
  end)

  local it_on_redis = needs.program("redis-server", it, pending)
  local it_on_etcd = needs.program("etcd", it, pending)

  it_on_redis("proves that a failover of Redis loses acknowledged writes #all",
  function ()
    local code, said = runs:run(root .. "/scripts/chaos/redis_failover.lua")
    assert.equal(1, code, said)
    assert.truthy(said:find("workload: register: not linearizable", 1, true),
      said)
    local summary = runs:read "redis_failover-1-chaos/summary.txt"
    assert.truthy(summary:find("partition 1 2 3", 1, true), summary)
    assert.truthy(summary:find("cannot come next, nor after any other order",
      1, true), summary)
    -- The trace flags the counterexample's operations for the HTML report.
    local marked = 0
    for line in runs:read "redis_failover-1-chaos/trace.jsonl"
      :gmatch "[^\n]+" do
      if line:find('"marked":true', 1, true) then
        marked = marked + 1
        assert.truthy(line:find '"member":[12]', line)
      end
    end
    assert.equal(tonumber(summary:match "no order of (%d+) operations"), marked)
  end)

  it_on_redis("finds nothing in Redis where nothing goes wrong #all",
  function ()
    local path = runs:until_enough({ calls = 50 }, "calm", [[
return raft.scenario { members = 3, driver = "redis", concurrency = 3,
  workload = raft.workload.register { keys = 2, pause = "5ms" } }
]])
    local code, said = runs:run(path)
    assert.equal(0, code, said)
  end)

  it_on_etcd("#full finds nothing in etcd while members die, stand still and"
    .. " are cut off", function ()
    local code, said = runs:run(root
      .. "/scripts/chaos/etcd_register.lua")
    assert.equal(0, code, said)
    assert.is_true(tonumber(said:match "(%d+) operations") > 50, said)
    assert.truthy(said:find("faults: [kp]"), said)
  end)

  -- An isolated member exchanges no messages with its peers, but clients can
  -- still reach every member.
  local CUT_OFF = [[
return raft.scenario { members = 3, driver = "etcd", run = function(cluster)
  local function own(id)
    return cluster:client(id, { only = true, timeout = "2s" })
  end
  local first, second = own(1), own(2)
  assert(cluster:wait_until(function()
    return first:try("propose", { "set", "x", 1 })
  end))
  cluster:partition({ 1 }, { 2, 3 })
  assert(cluster:wait_until(function()
    return second:try("propose", { "set", "x", 2 })
  end))
  assert(not own(1):try("query", { "get", "x" }), "it was not cut off")
  cluster:heal()
  local last = own(1)
  assert(cluster:wait_until(function()
    local ok, x = last:try("query", { "get", "x" })
    assert(not ok or x == 2, x)
    return ok
  end))
end }
]]

  it_on_etcd("cuts a member of etcd off from the others #all", function ()
    local code, said = runs:run(runs:scenario("cut_off", CUT_OFF))
    assert.equal(0, code, said)
  end)

  it_on_etcd("#full cuts the host of a member of etcd off", function ()
    if Cluster.sh "unshare -Urn true" ~= 0 then
      pending "no network namespaces here"
      return
    end
    local code, said = runs:run(runs:scenario("cut_off", CUT_OFF)
      .. " --namespaces")
    assert.equal(0, code, said)
  end)

  -- Uses the example driver of docs/reference/drivers.md with a small server
  -- written in Lua.
  it("runs the custom driver of the manual", function ()
    local page = whole_file.read("docs/reference/drivers.md")
    local source = page:match "```\n(local lines.-)```"
    source = source:gsub('"my%-server"', ('%q, %q'):format(LUA,
      runs.dir .. "/server.lua"))
    source = source:gsub("…", [[ concurrency = 2,
      workload = raft.workload.register { keys = 2, pause = "5ms" },
      nemesis = raft.nemesis.pause { every = "300ms", lasts = "100ms" } ]])
    runs:write("server", [[
local socket, map = require "socket", {}
local server = assert(socket.bind(arg[2], tonumber(arg[4])))
local clients = { server }
while true do
  for _, one in ipairs((socket.select(clients))) do
    if one == server then
      clients[#clients + 1] = server:accept()
    else
      local line = one:receive "*l"
      local verb, key, value = (line or ""):match "^(%a+) (%S+) ?(.*)$"
      if verb == "set" then
        map[key] = value
      end
      if verb then
        one:send((map[key] or "nothing") .. "\n")
      else
        for i = #clients, 1, -1 do
          if clients[i] == one then
            table.remove(clients, i)
          end
        end
      end
    end
  end
end
]])
    local code, said = runs:run(runs:until_enough({ faults = { pause = 1 },
      calls = 50 }, "lines", source))
    assert.equal(0, code, said)
  end)

  -- This server listens only after a delay, and serves writes and reads only
  -- after it has received the request "lead".
  local LATE = [[
local socket = require "socket"
socket.sleep(0.5)
local server, map, leads = assert(socket.bind(arg[1], tonumber(arg[2]))), {}
local clients = { server }
while true do
  for _, one in ipairs((socket.select(clients))) do
    local line = one ~= server and one:receive "*l"
    if one == server then
      clients[#clients + 1] = server:accept()
    elseif not line then
      for i = #clients, 1, -1 do
        if clients[i] == one then
          table.remove(clients, i)
        end
      end
    else
      local verb, key, value = line:match "^(%a+) (%S+) ?(.*)$"
      leads = leads or verb == "lead"
      map[key] = verb == "set" and value or map[key]
      one:send((leads and (map[key] or "nothing") or "not leader") .. "\n")
    end
  end
end
]]

  it("waits for the service to listen, and announces the leader to it",
  function ()
    local path = runs:scenario("late", ([[
local late = { name = "late", has_leader = true }
function late.start(place)
  return { %q, %q, place.host, tostring(place.port) }
end
function late.promote(place)
  return { { id = place.leader, bytes = "lead now\n" } }
end
function late.encode(command)
  return table.concat(command, " ") .. "\n"
end
function late.decode(bytes)
  local answer, rest = bytes:match "^([^\n]*)\n(.*)$"
  if not answer or answer == "not leader" then
    return answer and "refused" or "more"
  end
  return "ok", tonumber(answer), rest
end
return raft.scenario { driver = late, members = 2, run = function(cluster)
  local client = cluster:client { timeout = "60s" }
  assert(cluster:now() >= 500000, "the run began before the service listened")
  client:propose { "set", "x", 1 }
  cluster:kill(2)
  cluster:restart(2)
  cluster:transfer(2)
  client:propose { "set", "x", 2 }
  cluster:kill(2)
  cluster:restart(2)
  client:propose { "set", "x", 3 }
end }
]]):format(LUA, runs:write("server", LATE)))
    local code, said = runs:run(path)
    assert.equal(0, code, said)
  end)

  local function sleepers(seconds)
    return processes.find("sleep\0" .. seconds .. "\0")
  end

  -- Returns a random N, by which a process "sleep N" can be recognised, and a
  -- function that checks whether such a process exists.
  local function new_sleep()
    local seconds = 1000000 + math.random(8000000)
    return seconds, function()
      return #sleepers(seconds) > 0
    end
  end

  it("runs a service of command lines, and ends what its script began",
  function ()
    local seconds, running = new_sleep()
    local path = runs:until_enough({ calls = 20 }, "words", ([[
return raft.scenario { members = 2, concurrency = 2,
  driver = require "raft.chaos.driver.command" {
    start = "cd {dir} && sleep %d; true",
    get = "test {id} = 1 || exit 75; cd {dir} && cat $(basename {key})"
      .. " 2> /dev/null || true",
    set = "test {id} = 1 || exit 75; cd {dir} && echo {value} >"
      .. " $(basename {key}).$$ && mv $(basename {key}).$$"
      .. " $(basename {key})",
  },
  workload = raft.workload.register { keys = 2, pause = "5ms" },
}
]]):format(seconds))
    local code, said = runs:run(path)
    assert.equal(0, code, said)
    Runs.wait("the killed service to end", function ()
      return not running()
    end)
    local lossy = runs:until_enough({ calls = 20 }, "lossy", [[
return raft.scenario { members = 1, concurrency = 1,
  driver = require "raft.chaos.driver.command" {
    start = "sleep 1000", get = "echo 1", set = "true",
  },
  workload = raft.workload.register { keys = 1, pause = "5ms" },
}
]])
    code, said = runs:run(lossy)
    assert.equal(1, code, said)
    assert.truthy(said:find("not linearizable", 1, true), said)
  end)

  it("ends the children of a process, however the process ends", function ()
    for _, line in ipairs { "sleep %d; true", "sleep %d & exit 0" } do
      local seconds, running = new_sleep()
      local process = core.process_start { "/bin/sh", "-c",
        line:format(seconds) }
      if line:find "exit" then
        assert.same({ "exit", 0 }, { process:ended(10e6) })
      else
        Runs.wait("what it starts", running)
        process:close()
      end
      Runs.wait("its end", function ()
        return not running()
      end)
    end
  end)

  it("leaves no service behind when it is killed itself", function ()
    local seconds, running = new_sleep()
    local pid = runs:start(runs:scenario("sleeps", ([[
return raft.scenario { members = 2, run = function(cluster)
    assert(cluster:wait_until(function()
      return raft.core.file_look "started.lua"
    end))
    cluster:pause(2)
    cluster:sleep "60s"
  end,
  driver = require "raft.chaos.driver.command" { start = "sleep %d; true" },
}
]]):format(seconds)))
    local pids = Runs.wait("both services to start", function ()
      local found = sleepers(seconds)
      return #found == 2 and found
    end)
    runs:write("started", "")
    Runs.wait("one service to be paused", function ()
      return processes.is_stopped(pids[1]) ~= processes.is_stopped(pids[2])
    end)
    Cluster.sh("kill -KILL " .. pid)
    Runs.wait("its end", function ()
      return not running()
    end)
  end)

  it("does not pass a service that answered no request", function ()
    local code, said = runs:run(runs:scenario("silent", [[
return raft.scenario { members = 1, duration = "100ms", concurrency = 1,
  driver = require "raft.chaos.driver.command" { start = "sleep 1000" },
  workload = { model = "register", client = function(_, cluster, process)
    local history = cluster:history()
    history:info(history:invoke(process, "write", "x", 1, 0), 1)
  end } }
]]))
    assert.equal(3, code, said)
    assert.truthy(said:find("inconclusive: no write succeeded (1 tried)", 1,
      true), said)
  end)

  it("is not for the simulator", function ()
    local path = runs:scenario("simulated", [[
return raft.scenario { driver = "redis", run = function() end }
]])
    local result =
      assert(require("raft.internal.harness.scenario.file").load(path)):run {}
    assert.is_false(result.ok)
    assert.truthy(result.not_applicable:find "luaraft chaos")
  end)

  it("says which driver or program is missing", function ()
    local known = runs:scenario("known", [[
return raft.scenario { driver = "rediz", run = function() end }
]])
    local code, said = runs:run(known)
    assert.equal(1, code)
    assert.truthy(said:find('there is no driver "rediz", did you mean'
      .. ' "redis"?', 1, true), said)
    local own = runs:scenario("own", [[
return raft.scenario { run = function() end, driver = { name = "mine",
  binaries = { "no-such-program" }, start = print, encode = print,
  decode = print } }
]])
    code, said = runs:run(own)
    assert.equal(1, code)
    assert.truthy(said:find("driver mine: expected the program"
      .. " no-such-program on PATH, got none", 1, true), said)
    local started = runs:scenario("started", [[
return raft.scenario { members = 1, run = function(cluster)
    cluster:sleep "20s"
  end,
  driver = require "raft.chaos.driver.command" { start = "no-such-program" },
}
]])
    code, said = runs:run(started)
    assert.equal(1, code)
    assert.truthy(said:find("^luaraft chaos: [^\n]+: member 1 cannot be started"
      .. ": [^\n]+no%-such%-program[^\n]+\n0 seeds ran;"), said)
  end)

  it("says not applicable for connections without a proxy", function ()
    local path = runs:scenario("reset", [[
return raft.scenario { members = 2, run = function(cluster)
    cluster:reset(1, 2)
  end,
  driver = setmetatable({ faults = { network = false } }, { __index =
    require "raft.chaos.driver.command" { start = "sleep 1000" } }),
}
]])
    local code, said = runs:run(path)
    assert.equal(3, code, said)
    assert.matches("cluster:reset on .* needs a driver without faults", said)
  end)

  it_on_redis("says not applicable for unsupported faults #all",
  function ()
    local path = runs:scenario("rot", [[
return raft.scenario { driver = "redis", run = function(cluster)
  cluster:lose_names(1)
end }
]])
    local code, said = runs:run(path)
    assert.equal(3, code, said)
    assert.truthy(said:find(path .. ":3: cluster:lose_names works only with"
      .. " members of luaraft, not with redis", 1, true), said)
  end)
end)
