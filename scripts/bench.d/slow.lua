-- SPDX-License-Identifier: MIT
--
-- slow.lua [luaraft|etcd] - the latency of writes after the leader gets slow.
--
-- Each figure is from a new cluster of three processes, which raft.chaos runs.
-- One client writes, with random pauses. Both systems run in network
-- namespaces, since raft.chaos would otherwise give only etcd a costly proxy.

local arguments = require "lib.arguments"
local chaos = require "raft.chaos"
local raft = require "raft"
local shell = require "raft.internal.support.shell"

local HEALTHY_US, NOTICE_US, MEASURED_US = 3e6, 8e6, 8e6

local FAULTS = {
  { "is dead", function(cluster, id)
    cluster:kill(id)
  end },
  { "needs 200 ms more for a sync", function(cluster, id)
    cluster:disk(id, { slow = "200ms" })
  end },
  { "has links with 100 ms of delay", function(cluster, id)
    for _, other in ipairs(cluster:others(id)) do
      cluster:slow_link(id, other, "100ms")
      cluster:slow_link(other, id, "100ms")
    end
  end },
  { "is stopped for 80 of 100 ms", function(cluster, id)
    local ends = cluster:now() + NOTICE_US + MEASURED_US
    cluster:spawn(function()
      while cluster:now() < ends do
        cluster:pause(id)
        cluster:sleep "80ms"
        cluster:resume(id)
        cluster:sleep "20ms"
      end
    end)
  end },
}

-- Writes for 'us' microseconds. Returns the mean milliseconds until a write is
-- acknowledged, including its retries.
local function write_for(cluster, client, us)
  local ends, sum, count = cluster:now() + us, 0, 0
  while cluster:now() < ends do
    local began = cluster:now()
    if client:try("propose", { "set", "x", count }) then
      count = count + 1
    end
    sum = sum + cluster:now() - began
    cluster:sleep { "1ms", "100ms" }
  end
  return sum / count / 1000
end

---@return string
local function measure(system, number)
  local figure
  local scenario = { members = 3, settle = false }
  if system == "etcd" then
    scenario.driver = "etcd"
  else
    scenario.machine = "raft.kv"
  end
  function scenario.run(cluster)
    write_for(cluster, cluster:client(cluster:await_leader()), HEALTHY_US)
    local leader = cluster:await_leader()
    local client = cluster:client(cluster:others(leader)[1])
    FAULTS[number][2](cluster, leader)
    write_for(cluster, client, NOTICE_US)
    figure = ("%.1f, %s leader"):format(write_for(cluster, client, MEASURED_US),
      cluster:await_leader() == leader and "same" or "new")
  end
  local dir = ("%s/%s%d"):format(arg[1], system, number)
  assert(shell.run("mkdir -- %s", dir))
  local result = chaos.run(raft.scenario(scenario),
    { dir = dir, namespaces = true })
  local failure = result.failure or result.violation
  if failure then
    error(failure.text, 0)
  end
  return figure or "not measured: " .. (result.not_applicable or result.unknown)
end

if arg[2] and arg[2] ~= "luaraft" and arg[2] ~= "etcd" then
  arguments.refuse("luaraft or etcd", arg[2])
end
print("mean ms for a write, 8 to 16 s after the fault, if the leader")
for number, fault in ipairs(FAULTS) do
  for _, system in ipairs(arg[2] and { arg[2] } or { "luaraft", "etcd" }) do
    print(("  %-32s %-8s %s"):format(fault[1], system, measure(system, number)))
    io.flush()
  end
end
