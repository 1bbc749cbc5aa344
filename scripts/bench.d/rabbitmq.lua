-- SPDX-License-Identifier: MIT
--
-- rabbitmq.lua - the queue beside a quorum queue of three RabbitMQ nodes.
--
-- Debian's package starts a broker of its own, so this benchmark does not
-- install it.

local load = require("lib.load")
local peers = require("lib.peers")
local shell = require("raft.internal.support.shell")
local turns = require("lib.turns")

local IN_FLIGHT, PORT, BIN = 64, 7500, "/usr/lib/rabbitmq/bin/"
local PACKAGES = { "rabbitmq-server", "golang-go",
  "golang-github-rabbitmq-amqp091-go-dev" }

if not shell.run("dpkg -s %s > /dev/null 2>&1", PACKAGES) then
  io.stderr:write("scripts/bench rabbitmq: first install ",
    table.concat(PACKAGES, " "), "\n")
  os.exit(2)
end

local dir = arg[1]
local cluster = load.cluster { dir = dir, machine = "raft.services" }
local place, client = { dir = dir, cluster = cluster }, cluster:client("60s")
local host = peers.host_of(place)
local env = { "env", "HOME=" .. dir, "ERL_EPMD_ADDRESS=" .. host,
  "ERL_EPMD_PORT=" .. PORT, "RABBITMQ_USE_LONGNAME=true",
  "ERL_FLAGS=-kernel inet_dist_use_interface {" .. host:gsub("%.", ",") .. "}",
  "RABBITMQ_NODE_IP_ADDRESS=" .. host, "RABBITMQ_MNESIA_BASE=" .. dir,
  "RABBITMQ_LOG_BASE=" .. dir, "RABBITMQ_CONFIG_FILE=" .. dir .. "/none",
  "RABBITMQ_ENABLED_PLUGINS_FILE=" .. dir .. "/plugins" }

local function node(id)
  return ("r%d@%s"):format(id, host)
end

local function control(id, ...)
  return shell.finish("%s %srabbitmqctl -q -n %s %s", env, BIN, node(id),
    { ... })
end

-- Each node writes its process id to a file NAME.pid in 'dir'.
peers.start(place, "epmd", { env, "epmd" })
for id = 1, 3 do
  peers.start(place, "rabbit" .. id, { env, "RABBITMQ_NODENAME=" .. node(id),
    "RABBITMQ_NODE_PORT=" .. PORT + id, BIN .. "rabbitmq-server" })
  cluster:wait("RabbitMQ", function()
    return shell.run("test -s %s/%s.pid", dir, node(id))
  end)
  assert(control(id, "await_startup"))
  if id > 1 then
    assert(control(id, "stop_app"))
    assert(control(id, "join_cluster", node(1)))
    assert(control(id, "start_app"))
  end
end

local program = dir .. "/rabbitmq_load"
assert(shell.run("GOPATH=/usr/share/gocode GO111MODULE=off /usr/bin/go build"
  .. " -o %s scripts/bench.d/lib/rabbitmq_load.go", program))

local function ours()
  return load.jobs(client, IN_FLIGHT)
end

local function theirs()
  local _, text = shell.finish("%s -url amqp://%s:%d -jobs %d -flight %d"
    .. " -bytes %d", program, host, PORT + 1, load.JOBS, IN_FLIGHT, #load.JOB)
  return assert(tonumber(text), text)
end

ours() -- both warm up
theirs()
local _, online = control(1, "list_queues", "online")
assert(select(2, online:gsub("@", "")) == 3, "expected 3 replicas: " .. online)
print(("%58s%10s%7s"):format("luaraft", "other", "ratio"))
turns.compare("jobs per second; RabbitMQ " .. select(2, control(1, "version")),
  ours, theirs)
client:close()
cluster:stop()
