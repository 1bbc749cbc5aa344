-- SPDX-License-Identifier: MIT
--
-- Tests membership changes and leadership transfers in the simulator.

local sim = require "raft.sim"

local SECOND = 1000000

local function new(options)
  local cluster = sim.new(options)
  cluster:start_all()
  for id = cluster.members + 1, cluster.members + (options.spares or 0) do
    cluster:start(id)
  end
  assert(cluster:run_for(2 * SECOND))
  return cluster, cluster:leader()
end

local function holds(cluster)
  local result = cluster:result()
  assert(result.ok, result.violation and result.violation.name .. ": "
    .. result.violation.text)
  return result
end

describe("sim: members", function ()
  it("that are added follow, and lead when only they are left", function ()
    local cluster, leader = new { members = 3, spares = 3 }
    cluster:set_members(leader, { 4, 5, 6 })
    assert(cluster:run_for(5 * SECOND))
    local result = holds(cluster)
    assert.same({ 1, 1, 3, 3 }, { result.orders, result.orders_done,
      result.configurations, result.removed })
    assert.is_true(cluster:leader() > 3)
    for id = 1, 3 do
      assert.equal("stopped", cluster:status(id).state)
    end
  end)

  it("that missed their removal cause no disruption, and learn of it",
      function ()
    local cluster, leader = new { members = 5 }
    local gone = leader % 5 + 1
    local rest = cluster:others(gone)
    cluster:partition(gone, rest)
    cluster:set_members(leader, rest)
    assert(cluster:run_for(5 * SECOND))
    local term = cluster:status(leader).term
    assert.equal("up", cluster:status(gone).state)
    assert.equal(0, holds(cluster).removed)
    cluster:heal()
    assert(cluster:run_for(5 * SECOND))
    assert.equal(1, holds(cluster).removed)
    assert.equal("stopped", cluster:status(gone).state)
    assert.same({ leader, term }, { cluster:leader(),
      cluster:status(leader).term })
  end)

  it("that were removed learn of it again after a restart", function ()
    local cluster, leader = new { members = 3 }
    local gone = leader % 3 + 1
    cluster:set_members(leader, cluster:others(gone))
    assert(cluster:run_for(3 * SECOND))
    cluster:start(gone)
    assert(cluster:run_for(3 * SECOND))
    assert.equal("stopped", cluster:status(gone).state)
    assert.equal(2, holds(cluster).removed)
    assert.equal(leader, cluster:leader())
  end)

  it("that were away while all others changed find the new ones", function ()
    local cluster, leader = new { members = 3, spares = 4 }
    local away = leader % 3 + 1
    cluster:kill(away)
    cluster:set_members(leader, { away, 4, 5 })
    assert(cluster:run_for(4 * SECOND))
    cluster:set_members(cluster:leader(), { away, 6, 7 })
    assert(cluster:run_for(6 * SECOND))
    cluster:start(away)
    assert(cluster:run_for(4 * SECOND))
    holds(cluster)
    local new_leader = cluster:leader()
    assert.is_true(new_leader > 5 or new_leader == away)
    assert.equal(cluster:status(new_leader).commit, cluster:status(away).commit)
  end)

  it("are not refused because of a change that is later truncated", function ()
    local cluster, leader = new { members = 5 }
    local near, out = leader % 5 + 1, (leader + 1) % 5 + 1
    local rest = cluster:others(leader, near)
    cluster:partition({ leader, near }, rest)
    -- Only 'leader' and 'near' store this change.
    cluster:set_members(leader, cluster:others(out))
    assert(cluster:run_for(SECOND / 5))
    cluster:crash(leader)
    cluster:crash(near)
    assert(cluster:run_for(2 * SECOND))
    cluster:transfer(cluster:leader(), out)
    assert(cluster:run_for(SECOND))
    assert.equal(out, cluster:leader())
    cluster:heal()
    cluster:start(near)
    assert(cluster:run_for(2 * SECOND))
    holds(cluster)
    assert.equal(cluster:status(out).commit, cluster:status(near).commit)
  end)

  it("say where they listen as soon as they are told", function ()
    local cluster, leader = new { members = 3, spares = 1 }
    local away = leader % 3 + 1
    -- This partition ends before any connection times out.
    cluster:partition(away, cluster:others(away))
    cluster:set_members(leader, { leader, away, 4 })
    assert(cluster:run_for(SECOND / 2))
    cluster:transfer(leader, 4)
    assert(cluster:run_for(SECOND / 5))
    assert.equal(4, cluster:leader())
    cluster:kill(leader)
    cluster:heal()
    assert(cluster:run_for(3 * SECOND))
    holds(cluster)
    assert.equal(4, cluster:leader())
    assert.equal(cluster:status(4).commit, cluster:status(away).commit)
  end)

  it("added at the last moment have joined before the run settles", function ()
    local cluster, leader = new { members = 3, spares = 1 }
    local rest = cluster:others(leader)
    cluster:kill(4)
    cluster:set_members(leader, { rest[1], rest[2], 4 })
    assert(cluster:run_for(SECOND / 5))
    assert(cluster:settle())
    assert.equal(1, holds(cluster).orders_done)
    assert.not_equal(leader, cluster:leader())
  end)

  it("are added and removed during faults without a violation", function ()
    local done = 0
    for seed = 1, 10 do
      local result = sim.run(sim.mix(sim.profiles.members, { seed = seed }))
      assert(result.ok, result.violation and ("seed=%d %s: %s"):format(seed,
        result.violation.name, result.violation.text))
      done = done + result.orders_done
    end
    assert.is_true(done > 30)
  end)
end)

describe("sim: leadership", function ()
  it("moves to the requested member, or to any member", function ()
    local cluster, leader = new { members = 3 }
    local heir = leader % 3 + 1
    cluster:transfer(leader, heir)
    assert(cluster:run_for(SECOND / 10))
    assert.equal(heir, cluster:leader())
    cluster:transfer(heir)
    assert(cluster:run_for(SECOND / 10))
    assert.not_equal(heir, cluster:leader())
    assert.equal(2, holds(cluster).orders_done)
  end)

  it("moves back and forth, and a paused member may vote late", function ()
    local cluster, leader = new { members = 3 }
    local heir, asleep = leader % 3 + 1, (leader + 1) % 3 + 1
    cluster:pause(asleep)
    assert(cluster:run_for(SECOND / 10))
    for _, to in ipairs { heir, leader, heir } do
      cluster:transfer(cluster:leader(), to)
      assert(cluster:run_for(SECOND / 20))
      assert.equal(to, cluster:leader())
    end
    cluster:resume(asleep)
    assert(cluster:run_for(SECOND))
    holds(cluster)
  end)

  it("stays if the target is dead, and writes continue", function ()
    local cluster, leader = new { members = 3 }
    local heir = leader % 3 + 1
    cluster:kill(heir)
    assert(cluster:run_for(SECOND))
    cluster:transfer(leader, heir)
    assert(cluster:run_for(2 * SECOND))
    assert.same({ leader, 0 }, { cluster:leader(), holds(cluster).orders_done })
    cluster:client():propose { "set", "k", 1 }
    assert(cluster:run_for(SECOND))
    holds(cluster)
  end)

  it("is handed over when the leader's disk has stalled", function ()
    local cluster, leader = new { members = 3,
      limits = { sync_stall_us = SECOND / 5 } }
    local client = cluster:client()
    cluster:slow(leader, 3 * SECOND)
    client:propose { "set", "k", 1 }
    assert(cluster:run_for(SECOND))
    assert.not_equal(leader, cluster:leader())
    holds(cluster)
  end)

  it("stays when every disk has stalled", function ()
    local cluster, leader = new { members = 3,
      limits = { sync_stall_us = SECOND / 5 } }
    local client = cluster:client()
    for id = 1, 3 do
      cluster:slow(id, 2 * SECOND)
    end
    client:propose { "set", "k", 1 }
    assert(cluster:run_for(SECOND))
    assert.equal(leader, cluster:leader())
    holds(cluster)
  end)
end)
