-- SPDX-License-Identifier: MIT
--
-- peers.lua - starts the systems that luaraft is compared with, on this
-- computer, and puts load on them.
--
-- The function for each system starts it, and returns a function that runs one
-- measurement. The process ids are written to *.pid files in the benchmark's
-- directory, so that scripts/lib/members.sh kills the processes at the end.

local load = require("lib.load")
local shell = require("raft.internal.support.shell")

local peers = {}

local SOURCES = "scripts/bench.d/lib/"

---@class bench.Place
---@field dir string for the files of the system
---@field cluster scripts.Cluster a luaraft cluster; the system listens on the
--- same loopback address

--- Runs one measurement like load.run, but returns nothing if the benchmark
-- does not measure 'method' for this system.
---@alias bench.Load fun(method: string, outstanding: integer,
--- seconds: integer): bench.Figures?

local function host_of(place)
  return place.cluster.addresses[1]:match("^[^:]+")
end

local function start(place, name, words)
  local path = place.dir .. "/" .. name
  assert(shell.run("%s > %s.log 2>&1 < /dev/null & echo $! > %s.pid", words,
    path, path))
end

peers.host_of, peers.start = host_of, start

-- Reads "rate p50 p99" from the results of shell.finish.
local function figures_of(_, text)
  local rate, p50, p99 = text:match("^(%S+) (%S+) (%S+)")
  assert(tonumber(rate), "expected three numbers, got: " .. text)
  return { rate = tonumber(rate), p50 = tonumber(p50), p99 = tonumber(p99) }
end

local function etcd_tls_flags(prefix, tls, id)
  return { prefix .. "client-cert-auth",
    prefix .. "trusted-ca-file", tls .. "/ca.crt",
    prefix .. "cert-file", ("%s/member-%d.crt"):format(tls, id),
    prefix .. "key-file", ("%s/member-%d.key"):format(tls, id) }
end

--- Starts three members of etcd with its defaults.
---@param place bench.Place
---@param tls string? a directory of luaraft cert, for mutual TLS
---@return string[] urls for clients
local function start_etcd(place, tls)
  local base = (tls and "https://" or "http://") .. host_of(place)
  local members, clients = {}, {}
  for id = 1, 3 do
    members[id] = ("%d=%s:%d"):format(id, base, 7200 + id)
    clients[id] = ("%s:%d"):format(base, 7210 + id)
  end
  for id, member in ipairs(members) do
    local name, url = member:match("^(%d)=(.*)$")
    start(place, "etcd" .. id, { "etcd", "--name", name,
      "--data-dir", place.dir .. "/etcd" .. id,
      "--listen-peer-urls", url, "--initial-advertise-peer-urls", url,
      "--listen-client-urls", clients[id],
      "--advertise-client-urls", clients[id],
      "--initial-cluster", table.concat(members, ","),
      tls and { etcd_tls_flags("--", tls, id),
        etcd_tls_flags("--peer-", tls, id) } })
  end
  return clients
end

peers.start_etcd = start_etcd

--- Starts three etcd members, and puts load on them with etcd's own client.
---@param place bench.Place
---@return bench.Load
---@return string[] urls for clients
function peers.etcd(place)
  local program, clients = place.dir .. "/etcd_load", start_etcd(place)
  assert(shell.run("GOPATH=/usr/share/gocode GO111MODULE=off /usr/bin/go build"
    .. " -o %s %s", program, SOURCES .. "etcd_load.go"))
  return function(method, outstanding, seconds)
    if method ~= "transfer" then
      return figures_of(shell.finish("%s %s %s %d %d %d %d", program,
        table.concat(clients, ","), method, outstanding, seconds, load.KEYS,
        load.BYTES))
    end
  end, clients
end

-- The function of accounts.lua, for Redis.
local REDIS_TRANSFER = [[
local amount = tonumber(ARGV[1])
local available = tonumber(redis.call("get", KEYS[1]) or 1000)
if available < amount then return 0 end
redis.call("set", KEYS[1], available - amount)
redis.call("set", KEYS[2], (redis.call("get", KEYS[2]) or 1000) + amount)
return 1]]

-- Put, take and done. redis-benchmark cannot pass an answer on to the next
-- request, so 'done' finds a taken job itself.
local REDIS_QUEUE = { [[
local id = redis.call("incr", "id")
redis.call("hset", "jobs", id, ARGV[1])
redis.call("rpush", "free", id)
return id]], [[
local id = redis.call("lpop", "free")
redis.call("zadd", "taken", redis.call("time")[1] + 3600, id)
return { id, redis.call("hget", "jobs", id) }]], [[
return redis.call("hdel", "jobs", redis.call("zpopmin", "taken")[1])]] }

-- Starts a Redis server. shape(n) returns the flags that make redis-benchmark
-- keep n requests in flight.
local function redis(place, port, shape)
  local at = { "-h", host_of(place), "-p", port }
  start(place, "redis" .. port, { "redis-server", "--bind", host_of(place),
    "--port", port, "--dir", place.dir, "--save", "", "--appendonly", "yes",
    "--appenddirname", "redis" .. port, "--appendfsync", "always" })
  place.cluster:wait("Redis", function()
    return shell.run("redis-cli %s ping > /dev/null 2>&1", at)
  end)
  local function evalsha(script, ...)
    local _, hash = assert(shell.finish("redis-cli %s script load %s", at,
      script))
    return { "evalsha", hash, ... }
  end
  local requests = {
    -- The keys of redis-benchmark have 16 bytes.
    propose = { "-t", "set", "-d", tostring(load.BYTES - 16) },
    transfer = evalsha(REDIS_TRANSFER, "2", "a:__rand_int__", "a:__rand_int__",
      "1"),
    put = evalsha(REDIS_QUEUE[1], "0", load.JOB),
    take = evalsha(REDIS_QUEUE[2], "0"),
    done = evalsha(REDIS_QUEUE[3], "0"),
  }
  local function run(method, outstanding, count)
    -- The columns are rate, median and 99th percentile.
    return figures_of(shell.finish("redis-benchmark %s %s -n %d -r %d --csv %s"
      .. " | awk -F '\"' 'NR == 2 { print $4, $10, $14 }'", at,
      shape(tostring(outstanding)), count, load.KEYS, requests[method]))
  end
  return function(method, outstanding, seconds)
    if method == "jobs" then -- as load.jobs
      local each = 0
      for _, step in ipairs { "put", "take", "done" } do
        each = each + 1 / run(step, outstanding, load.JOBS).rate
      end
      return { rate = 1 / each }
    elseif requests[method] then
      -- redis-benchmark takes a request count rather than a duration, so a
      -- short run estimates the rate first.
      local rate = run(method, outstanding, 100 * outstanding).rate
      return run(method, outstanding, math.ceil(rate * seconds))
    end
  end
end

--- Starts one Redis server that syncs before it answers. Each concurrent
--- request has its own connection.
---@param place bench.Place
---@return bench.Load
function peers.redis(place)
  return redis(place, "7301", function(count) return { "-c", count } end)
end

--- Like peers.redis, but pipelines all requests on one connection.
---@param place bench.Place
---@return bench.Load
function peers.redis_pipelined(place)
  return redis(place, "7302", function(count)
    return { "-c", "1", "-P", count }
  end)
end

--- Starts three Tarantool members that replicate synchronously.
---@param place bench.Place
---@return bench.Load
function peers.tarantool(place)
  local function run(outstanding, seconds)
    return shell.finish("tarantool %s %s:7501 %d %d %d",
      SOURCES .. "tarantool_load.lua", host_of(place), outstanding, seconds,
      load.KEYS)
  end
  for id = 1, 3 do
    local name = "tarantool" .. id
    assert(shell.run("mkdir %s/%s", place.dir, name))
    start(place, name, { "tarantool", SOURCES .. "tarantool_member.lua",
      host_of(place), tostring(id), place.dir .. "/" .. name })
  end
  place.cluster:wait("Tarantool", function() return run(1, 0) end)
  return function(method, outstanding, seconds)
    if method == "transfer" then
      return figures_of(run(outstanding, seconds))
    end
  end
end

-- Compiles libraft_member.c. Each measurement starts a new cluster of three
-- processes that run this program.
local function libraft(place, proposals)
  local program, path = place.dir .. "/member", place.dir .. "/libraft"
  assert(shell.run("gcc -O2 -Wall -Wextra -o %s %s -lraft -luv", program,
    SOURCES .. "libraft_member.c"))
  return function(method, outstanding, seconds)
    if method ~= "propose" then
      return nil
    end
    for id = 1, 3 do
      assert(shell.run("mkdir %s", path .. id))
      start(place, "libraft" .. id, { program, tostring(id), path .. id,
        host_of(place), tostring(outstanding), tostring(seconds), proposals })
    end
    place.cluster:wait("libraft", function()
      return shell.run("sleep 0.3; grep -q . %s?.log", path)
    end)
    local figures = figures_of(shell.finish("cat %s?.log", path))
    shell.run("kill -KILL $(cat %s?.pid) 2> /dev/null; rm -r %s?*", path, path)
    return figures
  end
end

--- Measures libraft with one call for each put.
---@param place bench.Place
---@return bench.Load
function peers.libraft(place)
  return libraft(place, "single")
end

--- Like peers.libraft, but with one call for all puts in flight.
---@param place bench.Place
---@return bench.Load
function peers.libraft_batched(place)
  return libraft(place, "batch")
end

--- Compiles relay.c, a baseline whose four processes make only the system calls
-- that replicated puts need.
---@param place bench.Place
---@return bench.Load
function peers.relay(place)
  local program = place.dir .. "/relay"
  assert(shell.run("gcc -O2 -Wall -Wextra -o %s %s", program,
    SOURCES .. "relay.c"))
  return function(method, outstanding, seconds)
    if method == "propose" then
      return figures_of(shell.finish("%s %s %d %d", program, place.dir,
        outstanding, seconds))
    end
  end
end

return peers
