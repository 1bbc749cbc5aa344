-- SPDX-License-Identifier: MIT
--
-- failover.lua - how long no write is possible after the leader fails.
--
-- The leader gets SIGKILL or SIGSTOP, or (as root) its network is cut without
-- closing connections.

local Cluster = require("cluster")
local chaos_hosts = require("raft.internal.chaos.hosts")
local load = require("lib.load")
local shell = require("raft.internal.support.shell")

local now, percentile = Cluster.now, load.percentile

local KILLS = 20

-- Asks the members. Cluster:leader goes by the last poll, which may name a
-- leader that was resumed and has not yet heard of its successor.
---@param cluster table
---@return integer id
local function current_leader(cluster)
  local _, rows = cluster:settle()
  for id, row in ipairs(rows) do
    if row.role == "leader" then
      return id
    end
  end
  return current_leader(cluster)
end

-- Calls fault(cluster, id) for the leader, and returns the seconds until the
-- next write is acknowledged. repair(cluster, id) undoes the fault.
local function one_failover(cluster, client, fault, repair)
  assert(client:propose { "set", "key", 1 })
  local id = current_leader(cluster)
  fault(cluster, id)
  local from = now()
  assert(client:propose { "set", "key", 2 })
  local took = now() - from
  repair(cluster, id)
  cluster:settle()
  return took
end

local function bench_failover(cluster, title, fault, repair)
  local client = cluster:client()
  local times = {}
  for i = 1, KILLS do
    times[i] = one_failover(cluster, client, fault, repair)
  end
  client:close()
  table.sort(times)
  print(title .. " to the next acknowledged write, ms")
  print("        times       best    median       p90      worst")
  print(("  %11d  %9.0f  %8.0f  %8.0f  %9.0f"):format(#times,
    times[1] * 1000, percentile(times, 0.5) * 1000,
    percentile(times, 0.9) * 1000, times[#times] * 1000))
  io.flush()
end

-- Measures a network partition of the leader, if this process may make network
-- namespaces.
local function bench_partition(dir)
  shell.run("mkdir -p -- %s", dir)
  local ok, hosts = pcall(chaos_hosts.new, { member_count = 3, dir = dir })
  if not ok then
    print("network partition: not measured: " .. tostring(hosts))
    return
  end
  local cluster
  ok, cluster = pcall(load.cluster, { dir = dir, hosts = hosts })
  local problem = not ok and cluster
  if ok then
    ok, problem = pcall(bench_failover, cluster,
      "network partition of the leader", cluster.isolate, cluster.heal)
    cluster:stop()
  end
  hosts:close()
  if not ok then
    error(problem, 0)
  end
end

local cluster = load.cluster { dir = arg[1] }
bench_failover(cluster, "SIGKILL of the leader", cluster.kill, cluster.restart)
bench_failover(cluster, "SIGSTOP of the leader", cluster.pause, cluster.resume)
cluster:stop()
bench_partition(arg[1] .. "/hosts")
