-- SPDX-License-Identifier: MIT
--
-- overload.lua [SECONDS [luaraft|etcd|CHECKOUT|clients]] - too many calls.
--
-- Each overload lasts SECONDS (default 8), and so does the time to recover.
-- CHECKOUT is another checkout of luaraft, built alike. Each row has a new
-- cluster, so that no backlog is left from the row before.
-- "clients" measures our Python and JavaScript clients instead, and further
-- words select among those rows (lib/impatient.lua).

local Cluster = require "cluster"
local arguments = require "lib.arguments"
local impatient = require "lib.impatient"
local input = require "raft.internal.support.input"
local load = require "lib.load"
local peers = require "lib.peers"
local shell = require "raft.internal.support.shell"

local FACTORS = { "1.3", "3", "10" }
local KEYS, PER_TRANSACTION = 5000, 125 -- etcd allows 128 operations

-- Keys and values are in base64. A command compares all keys. With a range in
-- its place, only a member whose caller still waits would do the work.
local ALL = '"key":"AA==","range_end":"AA=="'
local PUT = '{"request_put":{"key":"k%07d","value":"%08d"}}'
local RANGE = '{%s,"limit":1,"sort_target":"VALUE","sort_order":"DESCEND"}'
local TRANSACTION = '{"compare":[{%s,"result":"GREATER","target":"VERSION",'
  .. '"version":0}],"success":[%s]}'

-- The path and the body of each call.
local LUARAFT_CALLS = { queries = { "/query", '["read"]' },
  commands = { "/propose", '["write"]' } }
local ETCD_CALLS = { queries = { "/v3/kv/range", RANGE:format(ALL) },
  commands = { "/v3/kv/txn", TRANSACTION:format(ALL, PUT:format(1, 1)) } }

local seconds = arguments.count(arg[2] or 8, "seconds")
local generator = arg[1] .. "/open_load"
if arg[3] == "clients" then
  return impatient.run(arg[1], seconds, { select(4, ...) })
end

-- Returns the URL of the leader.
local function start_luaraft(dir, command)
  local cluster = load.cluster { dir = dir, command = command,
    machine = "scripts/bench.d/lib/busy.lua" }
  local leader = cluster:wait_leader()
  cluster.watcher:close()
  return "http://" .. cluster.addresses[leader]
end

local function post(url, body)
  return shell.finish("curl -fsS -m 9 --noproxy '*' -d %s %s", body, url)
end

-- Returns the URL of the leader.
local function start_etcd(dir)
  assert(shell.finish "etcd --version; curl --version",
    "expected etcd and curl; run scripts/setup bench")
  local cluster = Cluster.new { dir = dir, count = 1 } -- only for its address
  local urls = peers.start_etcd { dir = dir, cluster = cluster }
  local leader = cluster:wait("a leader of etcd", function()
    for _, url in ipairs(urls) do
      local _, status = post(url .. "/v3/maintenance/status", "{}")
      if status:match '"member_id":("%d+").*"leader":%1' then
        return url
      end
    end
  end)
  cluster.watcher:close()
  for first = 1, KEYS, PER_TRANSACTION do
    local puts = {}
    for key = first, first + PER_TRANSACTION - 1 do
      puts[#puts + 1] = PUT:format(key, key * 7919 % KEYS) -- not in order
    end
    assert(post(leader .. "/v3/kv/txn",
      '{"success":[' .. table.concat(puts, ",") .. "]}"))
  end
  return leader
end

local function measure(system, kind, factor)
  local dir = ("%s/%s-%s-%s"):format(arg[1], system.name, kind, factor)
  assert(shell.run("mkdir -- %s", dir))
  local url, call = system.start(dir, system.command), system.calls[kind]
  io.write(("%-9s%-9s%5s"):format(kind, system.name, factor)):flush()
  assert(shell.run("%s %s %s %s %d", generator, url .. call[1], call[2], factor,
    seconds))
  shell.run("kill -KILL $(cat %s/*.pid); rm -rf -- %s", dir, dir)
end

local luaraft = { name = "luaraft", start = start_luaraft,
  calls = LUARAFT_CALLS }
local etcd = { name = "etcd", start = start_etcd, calls = ETCD_CALLS }
local systems = { luaraft, etcd }
if arg[3] == "etcd" then
  systems = { etcd }
elseif arg[3] == "luaraft" then
  systems = { luaraft }
elseif arg[3] and input.read(arg[3] .. "/scripts/luaraft") then
  systems = { luaraft }
  local build = arg[3] .. "/build/" .. os.getenv "RAFT_BUILD":match "([^/]+)/*$"
  luaraft.command = { "env", "-u", "LUA_PATH", "-u", "LUA_CPATH",
    "RAFT_BUILD=" .. build, "lua5.4", arg[3] .. "/scripts/luaraft" }
elseif arg[3] then
  arguments.refuse("luaraft, etcd, clients or a checkout", arg[3])
end

assert(shell.run("/usr/bin/go build -o %s scripts/bench.d/lib/open_load.go",
  generator), "expected Go; run scripts/setup bench")
print(("%-18s%5s%10s%18s%12s"):format("calls per second", "load", "capacity",
  "answered in time", "recovery"))
for _, kind in ipairs { "queries", "commands" } do
  for _, factor in ipairs(FACTORS) do
    for _, system in ipairs(systems) do
      measure(system, kind, factor)
    end
  end
end
