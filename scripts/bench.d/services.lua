-- SPDX-License-Identifier: MIT
--
-- services.lua [TIMERS [WAITERS]] - locks and watches beside etcd's.

local arguments = require("lib.arguments")
local core = require("raft.core")
local load = require("lib.load")
local peers = require("lib.peers")
local shell = require("raft.support.shell")

local SECONDS, CONTENDERS, WATCHERS = 2, 50, 1000
local MACHINE, ROUNDS = "scripts/bench.d/lib/timers.lua", 15
local PER_CLIENT = 500 -- waiting calls; a connection may have 1,024 requests
local PER_COMMAND = 1000 -- timers

local timer_count = arguments.count(arg[2] or 1000000, "timers")
local waiter_count = arguments.count(arg[3] or 10000, "waiters")
assert(shell.run("scripts/setup bench"))
local cluster = load.cluster { dir = arg[1], machine = MACHINE }
local client, program = cluster:client("60s"), arg[1] .. "/etcd_services"
assert(shell.run("GOPATH=/usr/share/gocode GO111MODULE=off /usr/bin/go build"
  .. " -o %s scripts/bench.d/lib/etcd_services.go", program))
local urls = table.concat(peers.start_etcd { dir = arg[1], cluster = cluster },
  ",")

local function etcd(what, count)
  local _, text = shell.finish("%s %s %s %d", program, urls, what, count)
  return assert(tonumber(text:match "%S+$"), text)
end

local function leader_status()
  for id in ipairs(cluster.addresses) do
    local _, status = assert(client:status(id))
    if status.role == "leader" then
      return status
    end
  end
  error "expected a leader, got none"
end

-- Returns hand-overs per second, and the entries and syncs of each.
local function hand_overs()
  local before, started, count = leader_status(), core.now(), 0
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
  local rate, after = count / (core.now() - started) * 1e6, leader_status()
  return rate, (after.last - before.last) / count,
    (after.syncs - before.syncs) / count
end

local function event_ms()
  local watchers, times, count = cluster:client("60s"), {}, 0
  local position = select(2, assert(client:query { "events", "changes" }))
    .position
  for _ = 1, WATCHERS do
    watchers:watch("changes", { after = position }, function()
      count = count + 1
    end)
  end
  for round = 1, 11 do
    watchers:sleep "100ms"
    local sent = core.now()
    assert(watchers:propose { "set", "key", "value" })
    while count < round * WATCHERS do
      watchers:step "10ms"
    end
    times[round] = (core.now() - sent) / 1000
  end
  watchers:close()
  return load.percentile(times, 0.5)
end

-- Sends puts to each of the clusters in turn, because the computer's speed
-- varies. Returns for each the median of its puts per second ('rate'), and of
-- the members' processor time for a put ('us').
local function puts(clusters)
  local rows = {}
  for i, one in ipairs(clusters) do
    rows[i] = { client = one:client("60s"), rates = {}, times = {} }
    load.run(rows[i].client, "propose", 64, 3) -- fills the keys and the topic
  end
  for round = 1, ROUNDS do
    for i, one in ipairs(clusters) do
      local before = load.processor_time(one)
      local figures = load.run(rows[i].client, "propose", 64, 1)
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

local function add_timers()
  for first = 1, timer_count, PER_COMMAND do
    assert(client:propose { "idle", first,
      math.min(first + PER_COMMAND - 1, timer_count) })
  end
end

-- Returns the clients, each with waiting queries of waiters that have joined.
local function add_waiters()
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
      until (leader_status().waiting_reads or 0) >= i
    end
  end
  return clients
end

local function row(title, ...)
  print(("%-48s" .. ("%12.1f"):rep(select("#", ...))):format(title, ...))
  io.flush()
end

local etcd_lock, etcd_watch = etcd("lock", CONTENDERS), etcd("watch", WATCHERS)
print(("%60s%12s"):format("luaraft", "etcd"))
local rate, entries, syncs = hand_overs()
row("hand-overs per second, 50 contenders", rate, etcd_lock)
row("  entries of each", entries)
row("  syncs of each, at the leader", syncs)
row("ms until 1,000 watchers have an event", event_ms(), etcd_watch)
add_timers()
local waiters = add_waiters()
local other = load.cluster { dir = arg[1] .. "/plain", machine = MACHINE }
local plain, busy = puts { other, cluster }
row("puts per second, 64 under way", plain.rate)
row("  us of the members' processor time for each", plain.us)
row(("the same with %d timers, %d waiters"):format(timer_count, waiter_count),
  busy.rate)
row("  us of the members' processor time for each", busy.us)
other:stop()
for _, own in ipairs(waiters) do
  own:close()
end
client:close()
cluster:stop()
