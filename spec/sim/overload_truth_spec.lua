-- SPDX-License-Identifier: MIT
--
-- Tests what callers are told by an overloaded cluster whose leaders fail.

local raft = require "raft"

local PADDING = ("x"):rep(190) -- the machine applies about 25 commands a second
local DOUBTS = { timeout = true, unknown = true, session_expired = true }

-- Returns whether the command is applied, or nil if that is unknown. A call
-- with a key is repeated by other clients.
local function call(cluster, clients, name)
  local key = cluster:random(2) == 1 and name or nil
  local is_applied = false
  for _ = 1, key and 3 or 1 do
    local ok, result, code = cluster:random(clients):try("propose",
      { name, PADDING },
      { key = key, timeout = 200 * cluster:random(8) .. "ms" })
    if ok then
      assert.equal(name, result)
      return true
    elseif DOUBTS[code] then
      is_applied = nil
    end
  end
  return is_applied
end

local function fail_leaders(cluster)
  for _, fault in ipairs { { "crash", "restart" }, { "pause", "resume" } } do
    cluster:sleep(4000 + cluster:random(2000) .. "ms")
    local leader = cluster:await_leader()
    cluster[fault[1]](cluster, leader)
    cluster:sleep(cluster:random(2500) .. "ms")
    cluster[fault[2]](cluster, leader)
  end
end

local function story(cluster)
  local clients, told = {}, {}
  for i = 1, cluster:random(8) do
    clients[i] = cluster:client()
  end
  cluster:spawn(fail_leaders, cluster)
  for i = 1, 700 do
    cluster:spawn(function ()
      told["c" .. i] = call(cluster, clients, "c" .. i)
    end)
    cluster:sleep "25ms"
  end
  cluster:sleep "30s"
  local counts = cluster:client():query "counts"
  local applied = 0
  for name, count in pairs(counts) do
    assert.equal(1, count, name)
    applied = applied + 1
  end
  assert(applied > 250 and applied < 550, applied) -- the others are dropped
  for name, is_applied in pairs(told) do
    assert.equal(is_applied, counts[name] == 1, name)
  end
end

describe("sim: an overloaded cluster whose leaders fail", function ()
  for seed, balancer in ipairs { 0, 0, 1, 1 } do
    it("applies nothing twice, and tells the truth: " .. seed, function ()
      local result = raft.scenario { members = 3, timeout = "5min", run = story,
        machine = "spec/fixture/tally.lua",
        sim_options = { apply_byte_us = 200, balancer = balancer },
      }:run { seed = seed }
      assert(result.ok, result.traceback or tostring(result))
      assert.equal(balancer > 0, result.forwarded > 0)
    end)
  end
end)
