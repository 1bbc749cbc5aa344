-- SPDX-License-Identifier: MIT
--
-- growth.lua [members|clients|restart] - how costs grow with the cluster.
--
-- "members" and "clients" measure the cost of a put (a "set" command of
-- raft.kv) for different numbers of members or clients. The cost is processor
-- time, with 64 puts in flight. It is printed for all members together, and for
-- the members and the clients' process. "clients" needs `ulimit -n` to be at
-- least 12,000. "restart" measures how long a member with a long log takes to
-- start.

local Cluster = require("cluster")
local arguments = require("lib.arguments")
local core = require("raft.core")
local load = require("lib.load")
local shell = require("raft.support.shell")

local ROUNDS, SECONDS, OUTSTANDING = 10, 1, 64
local ENTRIES, KEYS = 5000000, 1000000

local parts = {}

local function start(name, count, limits)
  return load.cluster { dir = arg[1] .. "/" .. name, count = count,
    flags = { "--limits", limits } }
end

---@class bench.Size
---@field title string
---@field cluster scripts.Cluster
---@field run fun(): integer, number sends puts for SECONDS; returns their
---number, and the seconds of processor time that the clients used

-- Measures and prints the cost per put of each cluster in 'sizes', and stops
-- the clusters. The clusters are measured in turn for several rounds, so that a
-- temporary slowdown of the computer affects all of them.
---@param sizes bench.Size[]
local function print_costs(sizes)
  local sums = {}
  for _ = 1, ROUNDS do
    for i, size in ipairs(sizes) do
      local sum = sums[i] or { puts = 0, members = 0, user = 0, clients = 0 }
      local before, user_before = load.processor_time(size.cluster)
      local puts, clients = size.run()
      local after, user = load.processor_time(size.cluster)
      sums[i] = { puts = sum.puts + puts, clients = sum.clients + clients,
        members = sum.members + after - before,
        user = sum.user + user - user_before }
    end
  end
  print "us per put            members  outside the kernel     with clients"
  local first_members, first_all
  for i, sum in ipairs(sums) do
    local members = sum.members / sum.puts * 1e6
    local all = members + sum.clients / sum.puts * 1e6
    first_members, first_all = first_members or members, first_all or all
    print(("%-14s %5.1f (%.2f x) %19.1f %7.1f (%.2f x)"):format(sizes[i].title,
      members, members / first_members, sum.user / sum.puts * 1e6, all,
      all / first_all))
    sizes[i].cluster:stop()
  end
  io.flush()
end

function parts.members()
  local sizes = {}
  for count = 3, 7, 2 do
    local cluster = start("members" .. count, count, "{}")
    local client = cluster:client("10s")
    sizes[#sizes + 1] = { title = count .. " members", cluster = cluster,
      run = function()
        local figures = load.run(client, "propose", OUTSTANDING, SECONDS)
        return figures.count, figures.processor
      end }
  end
  print_costs(sizes)
end

local function encode(value)
  return select(2, assert(core.encode(value)))
end

local COMMAND = { "set", "key", ("x"):rep(load.BYTES - 3) }

-- Sends puts without a session for SECONDS, as bench.Size.run does. The sockets
-- take turns, and each sends 'burst' puts in one write.
local function put_through(sockets, burst)
  local request = encode({ 0, 1, "propose", { COMMAND } }):rep(burst)
  local answer = encode({ 1, 1, core.null, COMMAND[3] }):rep(burst)
  local first = sockets.writes or 0 -- continues after the previous round
  local writes, ends, processor = first, Cluster.now() + SECONDS, os.clock()
  local senders = math.floor(OUTSTANDING / burst)
  while Cluster.now() < ends do
    for i = writes, writes + senders - 1 do
      assert(sockets[i % #sockets + 1]:send(request))
    end
    for i = writes, writes + senders - 1 do
      assert(sockets[i % #sockets + 1]:receive(#answer) == answer,
        "a put failed")
    end
    writes = writes + senders
  end
  sockets.writes = writes
  return (writes - first) * burst, os.clock() - processor
end

local function connect(address)
  local socket = assert(require("socket").connect(address:match("(.+):(%d+)")))
  socket:setoption("tcp-nodelay", true)
  socket:settimeout(10)
  -- Sends one query, since a member closes connections that never send a
  -- request.
  assert(socket:send(encode { 0, 1, "query", { { "size" }, "stale" } }))
  assert(socket:receive(#encode { 1, 1, core.null, 1 }))
  return socket
end

-- Prints the cost per put for each number of clients in 'counts'. The leader
-- can handle several put requests with one socket read and one write, but only
-- if they arrive on the same connection. So only measurements with the same
-- 'burst' (the puts that a client sends at once) are comparable. Each number of
-- clients has its own cluster.
local function measure_clients(counts, burst)
  local sizes = {}
  collectgarbage() -- closes the sockets of the previous measurement
  for _, count in ipairs(counts) do
    local cluster = start(("clients%d-%d"):format(count, burst), 3,
      '{"connections":11000}')
    assert(cluster.watcher:propose(COMMAND))
    local sockets = {}
    for i = 1, count do
      sockets[i] = connect(cluster.addresses[cluster:leader()])
    end
    sizes[#sizes + 1] = { title = count .. " clients", cluster = cluster,
      run = function() return put_through(sockets, burst) end }
  end
  print_costs(sizes)
end

function parts.clients()
  assert(shell.run("scripts/setup bench > /dev/null"))
  print(("one client after another sends %d puts:"):format(OUTSTANDING))
  measure_clients({ 1, 100, 1000, 10000 }, OUTSTANDING)
  print(("%d clients at a time send one put each:"):format(OUTSTANDING))
  measure_clients({ OUTSTANDING, 1000, 10000 }, 1)
end

function parts.restart()
  local cluster = start("restart", 1, '{"snapshot_bytes":"1GiB"}')
  local client, sent = cluster:client("60s"), 0
  local function put(ok, message)
    assert(ok, message)
    sent = sent + 1
    if sent <= ENTRIES then
      client:propose({ "set", "key" .. sent % KEYS, "val" .. sent }, put)
    end
  end
  for _ = 1, 1000 do
    put(true)
  end
  client:run()
  cluster:kill(1)
  shell.run("sleep 1") -- until the process has released its directory
  local started = Cluster.now()
  cluster:start(1)
  assert(select(2, assert(client:query { "size" })) == KEYS)
  print(("restart with %d entries for %d keys: %.1f s to the first read")
    :format(ENTRIES, KEYS, Cluster.now() - started))
  cluster:stop()
end

local all = { "members", "clients", "restart" }
for _, name in ipairs(arg[2] and { arg[2] } or all) do
  if not parts[name] then
    arguments.refuse("members, clients or restart", name)
  end
  parts[name]()
end
