-- SPDX-License-Identifier: MIT
--
-- Enumerates the faults of one short scenario. For every N, the Nth allocation,
-- write, sync or state machine request fails, or power fails after the Nth
-- event.

local helper = require "spec.support.helper"
local sim = require "raft.sim"

local MS = 1000
local STORY = { members = 3, clients = 0, seed = 1, deadline_us = 5000 * MS }

-- Starts three members, and submits six writes and a read from one client.
local function begin()
  local cluster = sim.new(STORY)
  cluster:start_all()
  local client = cluster:client()
  for i = 1, 6 do
    client:propose { "set", "k" .. i % 2, i }
  end
  client:query { "get", "k1" }
  return cluster
end

local function finish(cluster, n)
  local ok = cluster:settle()
  local result = cluster:result()
  cluster:close()
  if not ok then
    error(("at %d: %s: %s"):format(n, result.violation.name,
      result.violation.text))
  end
  return result
end

-- Runs the scenario for n = 1, 1 + stride, and so on. In each run,
-- plan(cluster, n) injects the fault. Stops when happened(result) returns
-- false, which means that the run ended before it reached the fault.
local function enumerate(what, stride, plan, happened)
  local n, count = 1, 0
  repeat
    local cluster = begin()
    plan(cluster, n)
    cluster:run_for(1500 * MS)
    local result = finish(cluster, n)
    count = count + 1
    n = n + stride
    assert(n < 100000, "it goes on happening")
  until not happened(result)
  print(("%s: %d runs"):format(what, count))
  assert.is_true(count > 1)
end

describe("sim: the Nth", function ()
  it("allocation of each member fails", function ()
    local stride = helper.stride(5)
    for id = 1, 3 do
      local fired
      enumerate("allocations of member " .. id, stride, function (cluster, n)
        cluster:fail_memory(id, n)
        fired = function ()
          return cluster:status(id).allocations >= n
        end
        cluster:run_for(1400 * MS)
        fired = cluster:status(id).state ~= "up" or fired()
      end, function ()
        return fired
      end)
    end
  end)

  it("write or sync of each member fails", function ()
    for id = 1, 3 do
      enumerate("writes and syncs of member " .. id, 1, function (cluster, n)
        cluster:fail(id, "disk", n)
      end, function (result)
        return result.disk_failures > 0
      end)
    end
  end)

  it("request of each machine fails", function ()
    for id = 1, 3 do
      enumerate("machine requests of member " .. id, 1, function (cluster, n)
        cluster:fail(id, "machine", n)
      end, function (result)
        return result.machine_failures > 0
      end)
    end
  end)

  it("event is the last before power is lost", function ()
    local last, count = 700, 0
    for n = 1, last, helper.stride(3) do
      local cluster = begin()
      for _ = 1, n do
        cluster:step()
      end
      for id = 1, 3 do
        cluster:crash(id)
      end
      cluster:run_for(10 * MS)
      cluster:start_all()
      finish(cluster, n)
      count = count + 1
    end
    print(("power losses: %d runs"):format(count))
  end)

  it("event is the last before each process dies in turn", function ()
    for n = 1, 700, helper.stride(7) do
      local cluster = begin()
      for _ = 1, n do
        cluster:step()
      end
      for id = 1, 3 do
        cluster:kill(id)
        cluster:start(id)
      end
      finish(cluster, n)
    end
  end)
end)
