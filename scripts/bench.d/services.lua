-- SPDX-License-Identifier: MIT
--
-- services.lua [rates|costs|idle|atomic [SIZE] | against COMMIT] - services.
--
-- Without a word, it runs all parts. SIZE is the usual number of keys or jobs.
-- 'costs' and 'atomic' also measure at ten times as many, and 'idle' sets ten
-- times as many timers and has a tenth as many waiters.
--
-- 'against COMMIT' runs only by its name. It compares the built-in services and
-- a user's own with an earlier commit, which it builds in build/against.

local arguments = require("lib.arguments")
local atomic = require("lib.atomic")
local core = require("raft.core")
local costs = require("lib.costs")
local load = require("lib.load")
local peers = require("lib.peers")
local shell = require("raft.internal.support.shell")
local turns = require("lib.turns")

local SECONDS, UNDER_WAY, CONTENDERS, WATCHERS = 2, 64, 50, 1000
local IDLE_ROUNDS, IDLE_WATCHERS = 7, 100
local IDLE_MACHINE = "scripts/bench.d/lib/timers.lua"
local OWN_SERVICE = "scripts/bench.d/lib/accounts_service.lua"
local PER_CLIENT = 500 -- waiting calls; a connection may have 1,024 requests
local PER_COMMAND = 1000 -- timers

local dir = arg[1]
local size = arguments.count(arg[2] ~= "against" and arg[3] or 100000,
  "keys or jobs")

local function leader_status(cluster)
  for id in ipairs(cluster.addresses) do
    local _, status = assert(cluster.watcher:status(id))
    if status.role == "leader" then
      return status
    end
  end
  error "expected a leader, got none"
end

-- ---- rates beside etcd and Redis --------------------------------------------

local function hand_overs(client)
  local started, count = core.now(), 0
  for _ = 1, CONTENDERS do
    client:go(function()
      while core.now() < started + SECONDS * 1e6 do
        local _, token = assert(client:propose({ "acquire", "x", "", "60s" },
          { wait = "1min" }))
        assert(client:propose { "release", "x", token })
        count = count + 1
      end
    end)
  end
  client:run()
  return count / (core.now() - started) * 1e6, count
end

-- 'lua' are the words that run Lua with the client that is to be measured.
local function event_ms(cluster, lua, mode)
  local _, text = shell.finish("%s scripts/bench.d/lib/watchers.lua %d %s %s",
    lua, WATCHERS, mode, cluster.addresses)
  return assert(tonumber(text), text)
end

local function compare_with_etcd(cluster, client)
  local program = dir .. "/etcd_services"
  assert(shell.run("GOPATH=/usr/share/gocode GO111MODULE=off /usr/bin/go build"
    .. " -o %s scripts/bench.d/lib/etcd_services.go", program))
  local etcd_load, urls = peers.etcd { dir = dir, cluster = cluster }
  local function etcd(what, count)
    local _, text = shell.finish("%s %s %s %d", program,
      table.concat(urls, ","), what, count)
    return assert(tonumber(text:match "%S+$"), text)
  end
  etcd_load("propose", UNDER_WAY, 1) -- warms up
  load.run(client, "propose", UNDER_WAY, 1)
  turns.compare("puts per second, 64 in flight; etcd",
    function() return load.run(client, "propose", UNDER_WAY, SECONDS).rate end,
    function() return etcd_load("propose", UNDER_WAY, SECONDS).rate end)
  turns.compare("hand-overs per second, 50 contenders; etcd",
    function() return hand_overs(client) end,
    function() return etcd("lock", CONTENDERS) end)
  turns.compare("ms until 1,000 watchers have an event; etcd",
    function() return event_ms(cluster, "lua5.4", "equal") end,
    function() return etcd("watch", WATCHERS) end)
end

local function rates()
  assert(shell.run("scripts/setup bench"))
  local cluster = load.cluster { dir = dir, machine = "raft.services" }
  local client = cluster:client("60s")
  print(("%58s%10s%7s"):format("luaraft", "other", "ratio"))
  compare_with_etcd(cluster, client)
  for _, name in ipairs { "redis", "redis_pipelined" } do
    local redis = peers[name] { dir = dir, cluster = cluster }
    turns.compare("jobs per second, 64 in flight; " .. name,
      function() return load.jobs(client, UNDER_WAY) end,
      function() return redis("jobs", UNDER_WAY, SECONDS).rate end)
  end
  client:close()
  cluster:stop()
end

-- ---- rates beside an earlier commit -----------------------------------------

-- Returns the words that run the commit's luaraft, those for its Lua, and its
-- directory.
local function build(commit)
  local _, text = shell.finish("git rev-parse -q --verify %s",
    commit .. "^{commit}")
  local root = "build/against/"
    .. (text:match "^%x+$" or arguments.refuse("a commit", commit))
  local setting = "RAFT_BUILD=" .. root .. "/build/release"
  assert(shell.run("mkdir -p %s && git archive %s | tar -x -C %s"
    .. " && env %s %s/scripts/build --release >&2", root, commit, root, setting,
    root))
  return { "env", "-u", "LUA_PATH", "-u", "LUA_CPATH", setting, "lua5.4",
    root .. "/scripts/luaraft" },
    { "env", "-u", "LUA_PATH", "-u", "LUA_CPATH", setting,
      root .. "/scripts/lua" }, root
end

-- measure(client) returns a rate and a count.
local function compare_clusters(noun, clusters, measure)
  local by_clock, by_processor = { {}, {} }, { {}, {} }
  for round = 0, turns.ROUNDS do -- round 0 warms up
    for i, cluster in ipairs(clusters) do
      local client, before = cluster:client("60s"), load.processor_time(cluster)
      local rate, count = measure(client)
      by_clock[i][round] = rate
      by_processor[i][round] = count / (load.processor_time(cluster) - before)
      client:close()
    end
  end
  turns.print_row(noun .. " per second", by_clock[1], by_clock[2])
  turns.print_row(noun .. " per CPU second (members)",
    by_processor[1], by_processor[2])
end

-- Measures puts beside watchers or mirrors of other keys. The time ends when
-- all of them have caught up, and got a write of their own key.
local function puts_beside(client, noun)
  local calls, has_got = {}, {}
  for i = 1, IDLE_WATCHERS do
    local function note()
      has_got[i] = true
    end
    if noun == "mirrors" then
      calls[i] = client:mirror("idle/" .. i .. "/", note)
    else
      calls[i] = client:watch("changes", { prefix = "idle/" .. i .. "/" }, note)
    end
  end
  client:sleep "500ms"
  client:go(function()
    client:sleep(SECONDS .. "s")
    local set = {}
    for i = 1, IDLE_WATCHERS do
      set["idle/" .. i .. "/key"], has_got[i] = i, false
    end
    assert(client:propose { "transact", { set = set } })
    for i, call in ipairs(calls) do
      while not (has_got[i] or call:is_done()) do
        client:sleep "1ms"
      end
      assert(call:cancel(), "expected all " .. noun .. " to last")
    end
  end)
  local figures = load.run(client, "propose", UNDER_WAY, SECONDS)
  return figures.rate, figures.count
end

local function against()
  local command, lua, root = build(arg[3] or "")
  local clusters = {
    load.cluster { dir = dir .. "/now", machine = "raft.services" },
    load.cluster { dir = dir .. "/earlier", machine = "raft.services",
      command = command },
  }
  print(("%58s%10.8s%7s"):format("luaraft", arg[3], "ratio"))
  compare_clusters("puts", clusters, function(client)
    local figures = load.run(client, "propose", UNDER_WAY, SECONDS)
    return figures.rate, figures.count
  end)
  for _, noun in ipairs { "watchers", "mirrors" } do
    compare_clusters("puts, 100 idle " .. noun, clusters, function(client)
      return puts_beside(client, noun)
    end)
  end
  for _, mode in ipairs { "equal", "apart" } do
    turns.compare("events per second to 1,000 watchers, " .. mode,
      function() return 1000 / event_ms(clusters[1], "lua5.4", mode) end,
      function() return 1000 / event_ms(clusters[2], lua, mode) end)
  end
  compare_clusters("jobs", clusters, function(client)
    return load.jobs(client, UNDER_WAY), load.JOBS
  end)
  compare_clusters("hand-overs of a lock", clusters, hand_overs)
  clusters[1]:stop()
  clusters[2]:stop()
  clusters = {
    load.cluster { dir = dir .. "/own", machine = OWN_SERVICE },
    load.cluster { dir = dir .. "/own_earlier", command = command,
      machine = root .. "/" .. OWN_SERVICE },
  }
  compare_clusters("transfers of an own service", clusters, function(client)
    local figures = load.run(client, "named_transfer", UNDER_WAY, SECONDS)
    return figures.rate, figures.count
  end)
  clusters[1]:stop()
  clusters[2]:stop()
end

-- ---- idle timers and waiters ------------------------------------------------

-- Sends puts to each of the clusters in turn, because the computer's speed
-- varies. Returns for each the median of its puts per second ('rate'), and of
-- the members' processor time for a put ('us').
local function puts(clusters)
  local rows = {}
  for i, one in ipairs(clusters) do
    rows[i] = { client = one:client("60s"), rates = {}, times = {} }
    load.run(rows[i].client, "propose", UNDER_WAY, 1) -- warms up
  end
  for round = 1, IDLE_ROUNDS do
    for i, one in ipairs(clusters) do
      local before = load.processor_time(one)
      local figures = load.run(rows[i].client, "propose", UNDER_WAY, 1)
      rows[i].rates[round] = figures.rate
      rows[i].times[round] = (load.processor_time(one) - before)
        / figures.count * 1e6
    end
  end
  for _, one in ipairs(rows) do
    one.client:close()
    one.rate = load.percentile(one.rates, 0.5)
    one.us = load.percentile(one.times, 0.5)
  end
  return rows[1], rows[2]
end

local function add_timers(client, timer_count)
  for first = 1, timer_count, PER_COMMAND do
    assert(client:propose { "idle", first,
      math.min(first + PER_COMMAND - 1, timer_count) })
  end
end

-- Returns the clients, each with waiting queries of waiters that have joined.
local function add_waiters(cluster, waiter_count)
  local clients = {}
  for i = 1, waiter_count do
    if i % PER_CLIENT == 1 then
      clients[#clients + 1] = cluster:client("60s")
    end
    local own = clients[#clients]
    own:send_propose({ "take", "idle", "1s" }, { wait = "1h" })
    if i % PER_CLIENT == 0 or i == waiter_count then
      local ends = core.now() + 10e6
      repeat
        assert(core.now() < ends, "expected all waiters to be parked")
        own:sleep "20ms"
      until (leader_status(cluster).waiting_reads or 0) >= i
    end
  end
  return clients
end

local function idle()
  local timer_count, waiter_count = 10 * size, math.ceil(size / 10)
  local cluster = load.cluster { dir = dir .. "/idle", machine = IDLE_MACHINE }
  local other = load.cluster { dir = dir .. "/plain", machine = IDLE_MACHINE }
  local client = cluster:client("60s")
  add_timers(client, timer_count)
  local waiters = add_waiters(cluster, waiter_count)
  local plain, busy = puts { other, cluster }
  local row = "%-48s%10.0f%16.1f"
  print(("%58s%16s"):format("per second", "us of members"))
  print(row:format("puts, 64 in flight", plain.rate, plain.us))
  print(row:format(("the same with %d timers, %d waiters"):format(timer_count,
    waiter_count), busy.rate, busy.us))
  for _, own in ipairs(waiters) do
    own:close()
  end
  client:close()
  other:stop()
  cluster:stop()
end

local PARTS = { rates = rates, idle = idle, against = against,
  costs = function() costs.run(dir, size) end,
  atomic = function() atomic.run(dir, 10 * size, puts) end }
local ALL = { "rates", "costs", "idle", "atomic" }

if arg[2] and not PARTS[arg[2]] then
  arguments.refuse("rates, costs, idle, atomic or against", arg[2])
end
for _, name in ipairs(arg[2] and { arg[2] } or ALL) do
  PARTS[name]()
end
