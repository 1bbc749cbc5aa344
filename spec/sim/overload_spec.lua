-- SPDX-License-Identifier: MIT
--
-- Tests a cluster that gets more commands than it can apply, from luaraft's own
-- clients.

local raft = require "raft"

local S = 1000 * 1000
local WORK = { "set", "x", ("x"):rep(190) } -- the machine applies 25 a second

local WAYS = { [0] = "", " behind a balancer" }

local function run(balancer, story)
  local result = raft.scenario { members = 3, machine = "raft.services",
    timeout = "5min",
    sim_options = { apply_byte_us = 200, balancer = balancer },
    run = function (cluster)
      cluster:client():propose(WORK)
      cluster:sleep "1s"
      story(cluster, cluster:await_leader())
    end }:run { seed = 1 }
  assert(result.ok, result.traceback or tostring(result))
  assert.equal(balancer > 0, result.forwarded > 0)
end

-- Sends load.rate commands a second from 'count' clients, until the rate is 0.
-- Each waits for a second, and is tried up to load.attempts times.
local function begin_load(cluster, count, load)
  local clients = {}
  for i = 1, count do
    clients[i] = cluster:client(load.home)
    clients[i]:propose(WORK)
  end
  local function call(client)
    for _ = 1, load.attempts or 1 do
      if client:try("propose", WORK, { timeout = "1s" }) then
        load.good = load.good + 1
        return
      end
    end
  end
  load.good = 0
  cluster:spawn(function ()
    local sent = 0
    while load.rate > 0 do
      sent = sent + 1
      cluster:spawn(call, clients[sent % count + 1])
      cluster:sleep(("%dus"):format(math.floor(S / load.rate)))
    end
  end)
  return load
end

-- Returns how many commands a second are answered in the next 'seconds'.
local function answered(cluster, load, seconds)
  load.good = 0
  cluster:sleep(seconds .. "s")
  return load.good / seconds
end

describe("sim: a third too many commands", function ()
  local function rates(balancer, clients)
    local during, after
    run(balancer, function (cluster, leader)
      local load = begin_load(cluster, clients,
        { rate = 33, home = balancer > 0 and leader % 3 + 1 or nil })
      cluster:sleep "6s"
      during = answered(cluster, load, 6)
      load.rate = 12
      cluster:sleep "2s"
      after = answered(cluster, load, 2)
      load.rate = 0
    end)
    return during, after
  end

  for balancer = 0, 1 do
    for _, clients in ipairs { 1, 10 } do
      it("are answered at the machine's rate: " .. clients .. WAYS[balancer],
      function ()
        local during, after = rates(balancer, clients)
        assert(during >= 22.5 and after >= 11.5, during .. ", " .. after)
      end)
    end
  end
end)

describe("sim: retries after a change of leader", function ()
  local function rate_afterwards(balancer)
    local rate
    run(balancer, function (cluster, leader)
      local load = begin_load(cluster, 5, { rate = 20, attempts = 4 })
      assert(answered(cluster, load, 2) > 18)
      cluster:pause(leader)
      cluster:pause(leader % 3 + 1)
      cluster:sleep "2s"
      cluster:resume(leader % 3 + 1)
      cluster:sleep "5s"
      rate = answered(cluster, load, 3)
      load.rate = 0
      cluster:resume(leader)
    end)
    return rate
  end

  for balancer = 0, 1 do
    it("are answered" .. WAYS[balancer], function ()
      local rate = rate_afterwards(balancer)
      assert(rate >= 19, rate)
    end)
  end
end)

describe("sim: an overloaded leader", function ()
  for balancer = 0, 1 do
    it("renews locks, runs timers, stays, and obeys an operator"
      .. WAYS[balancer], function ()
      run(balancer, function (cluster, leader)
        local term = cluster:status(leader).term
        local lock = assert(cluster:client():lock("held", { ttl = "1s" }))
        local other = cluster:client()
        local load = begin_load(cluster, 30, { rate = 60 })
        cluster:sleep "2s"
        assert(other:propose { "acquire", "left", "me", "1us" })
        cluster:sleep "2s"
        assert.equal(0, other:query { "holder", "left" }.token)
        cluster:sleep "12s"
        assert.is_true(lock:held())
        assert.equal(term, cluster:status(leader).term)
        assert(cluster:transfer(leader % 3 + 1))
        cluster:sleep "2s"
        assert.equal(leader % 3 + 1, cluster:leader())
        local rate = answered(cluster, load, 2)
        assert(rate >= 22.5, rate)
        assert.is_true(lock:held())
        load.rate = 0
      end)
    end)
  end
end)
