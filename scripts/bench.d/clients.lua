-- SPDX-License-Identifier: MIT
--
-- clients.lua [ROUNDS] - each client with the template and TLS, beside etcd's.
--
-- A load generator reads lines "CALLERS SECONDS NAME...". Each caller repeats
-- the named calls with its own seat. The generator prints the calls per second.

local Cluster = require("cluster")
local arguments = require("lib.arguments")
local load = require("lib.load")
local peers = require("lib.peers")
local raft = require("raft")
local shell = require("raft.internal.support.shell")
local turns = require("lib.turns")

local unpack = rawget(table, "unpack")

local SECONDS = 1.2 -- of one measurement
local WRITES, READS = { "book", "release" }, { "owner" }
local NODE = { "node", "scripts/bench.d/clients/calls.mjs" }
local PYTHON = { "env", "PYTHONPATH=bindings/python", "/usr/bin/python3", "-B",
  "scripts/bench.d/clients/calls.py" }

local dir, tls = arg[1], arg[1] .. "/tls"
local rounds = arguments.count(arg[2] or 3, "rounds")

local function start_cluster()
  local cluster = Cluster.new { dir = dir, machine = dir .. "/seats.lua",
    flags = { "--tls", tls } }
  local function cert(...)
    assert(shell.finish("%s cert %s --tls %s", cluster.command, { ... }, tls))
  end
  assert(shell.run("cp lua/raft/internal/cli/project/template/seats.txt %s",
    cluster.machine))
  cert("authority", "--name", "demo")
  cert("client", "app", "--role", "write")
  for id = 1, 3 do -- etcd also checks the address that a member calls from
    cert("member", tostring(id), "--host",
      peers.host_of { dir = dir, cluster = cluster } .. ",127.0.0.1,localhost")
    cluster:start(id)
  end
  cluster.watcher:close()
  cluster.watcher = assert(raft.client { tls = tls,
    unpack(cluster.addresses) })
  return cluster, cluster.addresses[cluster:wait_leader()]
end

local function start_etcd(cluster)
  local urls = peers.start_etcd({ dir = dir, cluster = cluster }, tls)
  return cluster:wait("a leader of etcd", function()
    for _, url in ipairs(urls) do
      if shell.run("cd %s && curl -qs -m 1 --noproxy '*' --cacert ca.crt --cert"
        .. " client-app.crt --key client-app.key %s/metrics"
        .. " | grep -q '^etcd_server_is_leader 1'", tls, url) then
        return url:match("//(.*)")
      end
    end
  end)
end

local function generator(program, kind, address)
  local path = ("%s/%s-%s"):format(dir, program[1], kind)
  assert(shell.run("mkfifo %s.in %s.out; %s < %s.in > %s.out &"
    .. " echo $! > %s.pid", path, path, { program, kind, address, tls }, path,
    path, path))
  local orders = assert(io.open(path .. ".in", "w"))
  local rates = assert(io.open(path .. ".out"))
  return function(callers, seconds, names)
    orders:write(table.concat({ callers, seconds, unpack(names) }, " "))
    orders:write("\n"):flush()
    return (assert(rates:read("n"), "a load generator has failed"))
  end
end

local function lua_generator(client)
  return function(callers, seconds, names)
    local send = names == READS and client.query or client.propose
    local began, count = Cluster.now(), 0
    local function call(seat, step)
      local name = names[step]
      send(client, { name, seat, name == "book" and seat or nil }, function(...)
        assert(...)
        count = count + 1
        if step < #names or Cluster.now() < began + seconds then
          call(seat, step % #names + 1)
        end
      end)
    end
    for number = 1, callers do
      call("A" .. number, 1)
    end
    client:run()
    return count / (Cluster.now() - began)
  end
end

assert(shell.run("scripts/setup bench && { test -d build/bench/node_modules ||"
  .. " npm install --no-audit --no-fund --ignore-scripts --prefix build/bench"
  .. " etcd3@1.1.2; } >&2"))
local cluster, leader = start_cluster()
local etcd = start_etcd(cluster)
local node = { run = generator(NODE, "etcd", etcd) }
local python = { run = generator(PYTHON, "etcd", etcd) }
local clients = {
  { "raft.client", run = lua_generator(cluster.watcher) },
  { "JavaScript", run = generator(NODE, "batch", leader), peer = node },
  { "JavaScript, single", run = generator(NODE, "single", leader),
    peer = node },
  node,
  { "threads", run = generator(PYTHON, "threads", leader), peer = python },
  { "asyncio", run = generator(PYTHON, "batch", leader), peer = python },
  { "asyncio, single", run = generator(PYTHON, "single", leader),
    peer = python },
  python,
}

local function measure(title, callers, names)
  for _, client in ipairs(clients) do
    client.rates = {}
    client.run(callers, callers > 1 and 2 or 0.2, names) -- warms up
  end
  for round = 1, rounds do
    for _, client in ipairs(clients) do
      client.run(callers, 0.2, names) -- idle connections may have closed
      client.rates[round] = client.run(callers, SECONDS, names)
    end
  end
  print(("\n%-48s   luaraft      etcd  ratio"):format(
    ("%s per second, %d in flight"):format(title, callers)))
  for _, client in ipairs(clients) do
    if client.peer then -- print_row sorts its lists
      turns.print_row(client[1], client.rates,
        { unpack(client.peer.rates) })
    elseif client[1] then
      print(("%-48s%10.1f"):format(client[1],
        load.percentile(client.rates, 0.5)))
    end
  end
end

for _, callers in ipairs { 64, 1 } do
  measure("writes", callers, WRITES)
  measure("linear reads", callers, READS)
end
cluster:stop()
