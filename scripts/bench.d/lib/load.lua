-- SPDX-License-Identifier: MIT
--
-- load.lua - starts a cluster of raft.kv and puts load on it.

local Cluster = require("cluster")
local core = require("raft.core")
local shell = require("raft.support.shell")

local now_us = core.now

local load = {}

load.KEYS = 10000
load.BYTES = 256 -- size of key and value together

---@class bench.Figures
---@field rate number answers per second
---@field p50 number milliseconds
---@field p99 number
---@field count integer? answers
---@field processor number? seconds of processor time that the client used

--- Returns a percentile of the list; 'share' is between 0 and 1. Sorts the
--- list.
---@param list number[]
---@param share number 0.5 is the median
---@return number
function load.percentile(list, share)
  table.sort(list)
  return list[math.max(1, math.ceil(#list * share))]
end

--- Starts members, and waits for their leader.
---@param given table as for Cluster.new
---@return scripts.Cluster
function load.cluster(given)
  assert(shell.run("mkdir -p -- %s", given.dir))
  local cluster = Cluster.new(given)
  for id in ipairs(cluster.addresses) do
    cluster:start(id)
  end
  for id in ipairs(cluster.addresses) do
    cluster:restart(id)
  end
  cluster:wait_leader()
  return cluster
end

-- This module sends the same value with changing keys, as do the load
-- generators for the systems that luaraft is compared with. The client encodes
-- a request as soon as it gets it, so the same table can be changed and reused
-- for the next request.
local keys = {}
for number = 1, load.KEYS do
  keys[number] = ("key-%08d"):format(number)
end
local requests = {
  propose = { "set", keys[1], ("x"):rep(load.BYTES - #keys[1]) },
  query = { "get", keys[1] },
}

--- Sends requests for some seconds. Each answer starts the next request.
---@param client raft.Client
---@param method "propose"|"query" puts, or linear reads
---@param outstanding integer how many requests are in flight at a time
---@param seconds number
---@return bench.Figures
function load.run(client, method, outstanding, seconds)
  local request, send = requests[method], client[method]
  local latencies, count, sent = {}, 0, 0
  local started, processor = now_us(), os.clock()
  local ends, key_count = started + seconds * 1e6, #keys
  for _ = 1, outstanding do
    local sent_at = started
    local function on_answer(ok, message)
      if not ok then
        error(message)
      end
      local at = now_us()
      count = count + 1
      latencies[count], sent_at = at - sent_at, at
      if at < ends then
        sent = sent % key_count + 1
        request[2] = keys[sent]
        send(client, request, on_answer)
      end
    end
    sent = sent % key_count + 1
    request[2] = keys[sent]
    send(client, request, on_answer)
  end
  client:run()
  return { count = count, rate = count / (now_us() - started) * 1e6,
    processor = os.clock() - processor,
    p50 = load.percentile(latencies, 0.5) / 1000,
    p99 = load.percentile(latencies, 0.99) / 1000 }
end

--- The processor time that the threads of all members have used, in seconds.
---@param cluster scripts.Cluster
---@return number seconds
---@return number user the part of it that was spent outside the kernel
function load.processor_time(cluster)
  local user, kernel = 0, 0
  for _, pid in pairs(cluster.pids) do
    local file = assert(io.open("/proc/" .. pid .. "/stat"))
    -- Fields 14 to 17 of proc(5): the process, and children that have ended.
    local utime, stime, cutime, cstime = file:read("*a")
      :match("%) " .. ("%S+ "):rep(11) .. ("(%d+) "):rep(4))
    file:close()
    user = user + tonumber(utime) + tonumber(cutime)
    kernel = kernel + tonumber(stime) + tonumber(cstime)
  end
  return (user + kernel) / 100, user / 100 -- USER_HZ
end

return load
