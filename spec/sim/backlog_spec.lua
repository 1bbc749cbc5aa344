-- SPDX-License-Identifier: MIT
--
-- Tests that commands which keep the machine behind wait outside the log, and
-- that other clients pass them. All times are simulated.

local sim = require "raft.sim"

local MS, S = 1000, 1000 * 1000
local HEAVY = ("x"):rep(1000) -- takes the machine 50 ms

describe("sim: a bulk load", function ()
  local cluster, leader

  local function start(given)
    cluster = sim.new(sim.mix({ members = 3, seed = 1, apply_byte_us = 50,
      deadline_us = 60 * S }, given or {}))
    cluster:start_all()
    leader = cluster:await_leader(5 * S)
  end

  local function time_of(client, value)
    local began = cluster:now()
    assert.is_true(client:wait(client:propose { "set", "own", value }).ok)
    return cluster:now() - began
  end

  local function connected()
    local client = cluster:client()
    time_of(client, 0)
    return client
  end

  local function send(client, count, value)
    local numbers = {}
    for i = 1, count do
      numbers[i] = assert(client:propose { "set", "bulk", value .. i })
    end
    return numbers
  end

  local function await(client, count)
    for _ = 1, count do
      assert.is_true(client:wait().ok)
    end
  end

  after_each(function ()
    local result = cluster:result()
    cluster:close()
    assert.is_nil(result.violation)
  end)

  it("is passed from its first burst on, and is sent only once", function ()
    start()
    local importer, other = connected(), connected()
    local began, last = cluster:now(), cluster:status(leader).last
    send(importer, 200, HEAVY)
    cluster:run_for(50 * MS)
    assert.is_true(time_of(other, 1) < 1300 * MS)
    for i = 1, 10 do
      assert.is_true(time_of(other, i) < 300 * MS)
    end
    assert.is_true(time_of(other, HEAVY) < 500 * MS) -- by taking turns
    await(importer, 200)
    assert.is_true(cluster:now() - began < 12 * S) -- the machine needs 10 s
    assert.equal(last + 212, cluster:status(leader).last)
  end)

  it("is passed if it comes over many connections", function ()
    start()
    local other, importers = connected(), {}
    for i = 1, 30 do
      importers[i] = connected()
    end
    for _, importer in ipairs(importers) do
      send(importer, 5, HEAVY)
    end
    cluster:run_for(1500 * MS)
    assert.is_true(time_of(other, 1) < 300 * MS)
    for _, importer in ipairs(importers) do
      await(importer, 5)
    end
  end)

  for _, how in ipairs { "kill", "transfer" } do
    it("goes on at a new leader, which knows its cost: " .. how, function ()
      start()
      local importer, other, old = connected(), connected(), leader
      send(importer, 200, HEAVY)
      cluster:run_for(2 * S)
      cluster[how](cluster, old, old % 3 + 1)
      assert(cluster:run_until(function ()
        leader = cluster:leader() or old
        return leader ~= old and cluster:status(leader).pending_proposals > 50
      end, 5 * S))
      local status = cluster:status(leader)
      assert.is_true(status.last - status.applied < 10)
      assert.is_true(time_of(other, 1) < S)
      await(importer, 200)
    end)
  end

  it("gets more room if a round trip takes 200 ms", function ()
    start { delay_min_us = 100 * MS, delay_max_us = 100 * MS }
    local importer = connected()
    local began = cluster:now()
    send(importer, 200, HEAVY)
    await(importer, 200)
    assert.is_true(cluster:now() - began < 20 * S) -- the machine needs 10 s
  end)

  it("of cheap commands enters the log at once", function ()
    start { apply_byte_us = 1 }
    local importer = connected()
    send(importer, 200, "")
    await(importer, 200)
    local last = cluster:status(leader).last
    for id = 1, 3 do
      cluster:slow(id, 500 * MS)
    end
    send(importer, 1000, "")
    cluster:run_for(100 * MS)
    local status = cluster:status(leader)
    assert.same({ last, last + 1000 }, { status.applied, status.last })
  end)
end)

describe("sim: commands that wait for the machine", function ()
  it("keep all invariants under faults", function ()
    for seed = 1, 3 do
      local result = sim.run(sim.mix(sim.profiles.everything, { seed = seed,
        apply_byte_us = 10, burst = 6, limits = { backlog_us = 1 * MS } }))
      assert.is_nil(result.violation)
    end
  end)
end)
