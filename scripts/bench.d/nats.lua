-- SPDX-License-Identifier: MIT
--
-- nats.lua [synced|unsynced [ROUNDS]] - raft.kv, store, queue beside NATS.
--
-- Three servers of JetStream sync each write, as luaraft does, if the version
-- of nats-server in the PATH can: 2.10 or newer. With 'unsynced' they keep
-- their default, and acknowledge a write before they sync it.

local arguments = require("lib.arguments")
local load = require("lib.load")
local peers = require("lib.peers")
local shell = require("raft.internal.support.shell")
local turns = require("lib.turns")

local IN_FLIGHT, SECONDS, PORT, ROUTE_PORT = 64, 2, 7600, 7610
-- Debian puts the server where only root looks for programs.
local SERVER = { "env", "PATH=" .. os.getenv("PATH") .. ":/usr/sbin",
  "nats-server" }
local CLIENT = "/usr/share/gocode/src/github.com/nats-io/nats.go"

local dir, mode = arg[1], arg[2] or "synced"
if mode ~= "synced" and mode ~= "unsynced" then
  arguments.refuse("synced or unsynced", mode)
end
turns.ROUNDS = arguments.count(arg[3] or turns.ROUNDS, "rounds")

---@param setting string of JetStream
---@return string path of a configuration file
local function configure(setting)
  local path = dir .. "/nats.conf"
  assert(shell.run("echo %s > %s", "jetstream { " .. setting .. " }", path))
  return path
end

---@param place bench.Place
---@return string urls for clients, with commas between them
---@return boolean is_synced
local function start_nats(place)
  local host, urls, routes = peers.host_of(place), {}, {}
  local file = configure "sync_interval: always"
  local is_synced = mode == "synced"
    and shell.run("%s -t -c %s > /dev/null 2>&1", SERVER, file)
  if not is_synced then
    file = configure ""
  end
  for id = 1, 3 do
    urls[id] = ("nats://%s:%d"):format(host, PORT + id)
    routes[id] = ("nats://%s:%d"):format(host, ROUTE_PORT + id)
  end
  for id = 1, 3 do
    peers.start(place, "nats" .. id, { SERVER, "-c", file, "--name", id,
      "--addr", host, "--port", PORT + id, "--store_dir", dir .. "/nats" .. id,
      "--cluster_name", "bench", "--cluster", routes[id],
      "--routes", table.concat(routes, ",") })
  end
  return table.concat(urls, ","), is_synced
end

assert(shell.run("{ %s --version && test -d %s; } > /dev/null 2>&1"
  .. " || scripts/setup bench >&2", SERVER, CLIENT))
local program = dir .. "/nats_load"
assert(shell.run("GOPATH=/usr/share/gocode GO111MODULE=off /usr/bin/go build"
  .. " -o %s scripts/bench.d/lib/nats_load.go", program))
local kv = load.cluster { dir = dir .. "/kv" }
local services = load.cluster { dir = dir, machine = "raft.services" }
local kv_client, client = kv:client("60s"), services:client("60s")
local urls, is_synced = start_nats { dir = dir, cluster = services }

local function nats_rate(flags)
  local _, text = shell.finish("%s -urls %s -flight %d %s", program, urls,
    IN_FLIGHT, flags)
  return (assert(tonumber(text), text))
end

local function their_puts()
  return nats_rate { "-keys", load.KEYS, "-bytes", load.BYTES,
    "-seconds", SECONDS }
end

local function compare(title, ours, theirs)
  ours() -- both warm up
  theirs()
  turns.compare(title .. ", " .. IN_FLIGHT .. " in flight", ours, theirs)
end

local _, version = assert(shell.finish("%s --version", SERVER))
local durability = "syncs each write"
if not is_synced then
  durability = "does not sync before it answers: "
    .. (mode == "synced" and "this version cannot" or "that is its default")
end
print(("NATS %s %s"):format(version:match "%d%S*", durability))
print(("%58s%10s%7s"):format("luaraft", "NATS", "ratio"))
compare("puts into raft.kv per second", function()
  return load.run(kv_client, "propose", IN_FLIGHT, SECONDS).rate
end, their_puts)
compare("puts into store per second", function()
  return load.run(client, "propose", IN_FLIGHT, SECONDS).rate
end, their_puts)
compare("jobs through queue per second",
  function() return load.jobs(client, IN_FLIGHT) end,
  function() return nats_rate { "-jobs", load.JOBS, "-bytes", #load.JOB } end)
kv_client:close()
client:close()
kv:stop()
services:stop()
