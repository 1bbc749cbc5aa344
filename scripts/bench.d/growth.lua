-- SPDX-License-Identifier: MIT
--
-- growth.lua [members|clients|restart] - how costs grow with the cluster.
--
-- The cost of a put is the processor time of all members together, with 64 puts
-- in flight. 10,000 clients need `ulimit -n` to be higher than that.

local Cluster = require("cluster")
local core = require("raft.core")
local load = require("lib.load")
local shell = require("raft.support.shell")

local SECONDS, OUTSTANDING = 3, 64
local ENTRIES, KEYS = 5000000, 1000000

local parts = {}

local function start(name, count, limits)
  return load.cluster { dir = arg[1] .. "/" .. name, count = count,
    flags = { "--limits", limits } }
end

-- Prints the cost per put. 'run' sends the puts and returns their number.
local function print_cost(cluster, title, run)
  local before, user_before = load.processor_time(cluster)
  local count = run()
  local after, user = load.processor_time(cluster)
  print(("%-16s %7.1f us per put, %5.1f of them outside the kernel"):format(
    title, (after - before) / count * 1e6, (user - user_before) / count * 1e6))
  io.flush()
end

function parts.members()
  for count = 3, 7, 2 do
    local cluster = start("members" .. count, count, "{}")
    local client = cluster:client("10s")
    print_cost(cluster, count .. " members", function()
      return load.run(client, "propose", OUTSTANDING, SECONDS).count
    end)
    client:close()
    cluster:stop()
  end
end

local function encode(value)
  return select(2, assert(core.encode(value)))
end

local COMMAND = { "set", "key", ("x"):rep(load.BYTES - 3) }

-- Sends puts without a session for SECONDS, and returns their number. The
-- sockets take turns, and each sends 'burst' puts in one write.
local function put_through(sockets, burst)
  local request = encode({ 0, 1, "propose", { COMMAND } }):rep(burst)
  local answer = encode({ 1, 1, core.null, COMMAND[3] }):rep(burst)
  local writes, ends = 0, Cluster.now() + SECONDS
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
  return writes * burst
end

local function connect(address)
  local socket = assert(require("socket").connect(address:match("(.+):(%d+)")))
  socket:setoption("tcp-nodelay", true)
  socket:settimeout(10)
  -- A member closes connections that never send a request.
  assert(socket:send(encode { 0, 1, "query", { { "size" }, "stale" } }))
  assert(socket:receive(#encode { 1, 1, core.null, 1 }))
  return socket
end

-- The leader can handle several put requests with one socket read and one
-- write, but only if they arrive on the same connection. So only measurements
-- with the same 'burst' (puts per write) are comparable. Each measurement
-- starts a new cluster, so that all begin with an empty log.
local function measure_clients(count, burst)
  local cluster = start(("clients%d-%d"):format(count, burst), 3,
    '{"connections":11000}')
  local sockets = {}
  assert(cluster.watcher:propose(COMMAND))
  for i = 1, count do
    sockets[i] = connect(cluster.addresses[cluster:leader()])
  end
  print_cost(cluster, count .. " clients", function()
    return put_through(sockets, burst)
  end)
  cluster:stop()
  for _, socket in ipairs(sockets) do
    socket:close()
  end
end

function parts.clients()
  assert(shell.run("scripts/setup bench > /dev/null"))
  print(("one client after another sends %d puts:"):format(OUTSTANDING))
  for _, count in ipairs { 1, 100, 1000, 10000 } do
    measure_clients(count, OUTSTANDING)
  end
  print(("%d clients at a time send one put each:"):format(OUTSTANDING))
  for _, count in ipairs { OUTSTANDING, 1000, 10000 } do
    measure_clients(count, 1)
  end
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
  assert(parts[name], "expected members, clients or restart")()
end
