-- SPDX-License-Identifier: MIT
--
-- Tests elections, replication and restarts in the simulator. The members use
-- the production engine, codec and log, on simulated disks.

local sim = require "raft.sim"

local MS, S = 1000, 1000 * 1000

local function started(options)
  local cluster = sim.new(options)
  cluster:start_all()
  return cluster
end

local function finish(cluster)
  local ok = cluster:settle()
  local result = cluster:result()
  assert(ok, result.violation and result.violation.name .. ": "
    .. result.violation.text)
  cluster:close()
  return result
end

local function set(client, key, value)
  local done = assert(client:wait(assert(client:propose {
    "set", key, value })))
  assert.is_true(done.ok, done.code)
  return done.result
end

local function get(client, key)
  local done = assert(client:wait(assert(client:query { "get", key })))
  assert.is_true(done.ok, done.code)
  return done.result[1], done.result[2]
end

describe("sim: a cluster", function ()
  for _, members in ipairs { 1, 2, 3, 5 } do
    it(("of %d elects a leader and replicates"):format(members), function ()
      local cluster = started { members = members, seed = members }
      local leader = cluster:await_leader(5 * S)
      assert.is_not_nil(leader)
      local client = cluster:client()
      local first = set(client, "x", 1)
      local second = set(client, "x", 2)
      assert.is_true(second > first)
      local value, version = get(client, "x")
      assert.equal(2, value)
      assert.equal(second, version)
      finish(cluster)
    end)
  end

  it("settles with the checks turned off", function ()
    local cluster = started { checks = 0 }
    local index = set(cluster:client(), "x", 1)
    assert.is_true(cluster:settle())
    for id = 1, 3 do
      assert.is_true(cluster:status(id).applied >= index)
    end
    cluster:close()
  end)

  it("has no quiet phase with the checks turned off", function ()
    local cluster = sim.new(sim.mix(sim.profiles.quiet, { checks = 0 }))
    cluster:begin()
    cluster:run_for(1 * S)
    finish(cluster)
  end)

  it("answers nothing, and loses nothing, without a majority", function ()
    local cluster = started { members = 3, seed = 4, deadline_us = 1 * S }
    local leader = cluster:await_leader()
    local client = cluster:client()
    set(client, "x", 1)
    cluster:partition({ leader }, cluster:others(leader))
    for _, id in ipairs(cluster:others(leader)) do
      cluster:crash(id)
    end
    local done = client:wait(client:propose { "set", "x", 2 })
    assert.is_false(done.ok)
    assert.equal("timeout", done.code)
    cluster:heal()
    for _, id in ipairs(cluster:others(leader)) do
      cluster:start(id)
    end
    cluster:await_leader()
    set(client, "y", 3)
    local value = get(client, "x")
    assert.is_true(value == 1 or value == 2, "unknown means either")
    finish(cluster)
  end)

  it("finds everything again after power was lost everywhere", function ()
    local cluster = started { members = 3, seed = 5 }
    cluster:await_leader()
    local client = cluster:client()
    local version
    for i = 1, 20 do
      version = set(client, "x", i)
    end
    for id = 1, 3 do
      cluster:crash(id)
    end
    cluster:run_for(100 * MS)
    assert.is_nil(cluster:leader())
    cluster:start_all()
    cluster:await_leader()
    local value, found = get(client, "x")
    assert.equal(20, value)
    assert.equal(version, found)
    finish(cluster)
  end)

  it("goes on while a minority is down, which catches up later", function ()
    local cluster = started { members = 5, seed = 6 }
    local leader = cluster:await_leader()
    local down = cluster:others(leader)
    local client = cluster:client()
    cluster:crash(down[1])
    cluster:kill(down[2])
    for i = 1, 50 do
      set(client, "k" .. i % 7, i)
    end
    assert.is_true(cluster:status(leader).commit > 50)
    cluster:start(down[1])
    cluster:start(down[2])
    finish(cluster)
  end)

  it("elects another leader when its own is cut off, and reads from it",
  function ()
    local cluster = started { members = 3, seed = 7 }
    local old = cluster:await_leader()
    local client, reader = cluster:client(), cluster:client()
    set(client, "x", 1)
    get(reader, "x") -- the reader now remembers the old leader
    cluster:partition({ old }, cluster:others(old))
    assert.is_true(cluster:run_until(function ()
      local leader = cluster:leader()
      return leader and leader ~= old
    end, 5 * S))
    set(client, "x", 2)
    assert.equal(2, (get(reader, "x")))
    cluster:heal()
    finish(cluster)
  end)

  it("replaces a paused leader, which follows when it resumes", function ()
    local cluster = started { members = 3, seed = 8 }
    local old = cluster:await_leader()
    local client = cluster:client()
    set(client, "x", 1)
    cluster:pause(old)
    assert.is_true(cluster:status(old).paused)
    assert.is_true(cluster:run_until(function ()
      local leader = cluster:leader()
      return leader and leader ~= old
    end, 5 * S))
    set(client, "x", 2)
    cluster:resume(old)
    cluster:run_for(1 * S)
    assert.equal("follower", cluster:status(old).role)
    finish(cluster)
  end)

  it("disturbs nobody when only one direction is cut", function ()
    local cluster = started { members = 3, seed = 9 }
    local leader = cluster:await_leader()
    local other = cluster:others(leader)[1]
    -- This member still receives from the leader, but cannot reply.
    cluster:cut(other, leader)
    local term = cluster:status(leader).term
    local client = cluster:client()
    for i = 1, 10 do
      set(client, "x", i)
    end
    cluster:run_for(1 * S)
    assert.equal(leader, cluster:leader())
    assert.equal(term, cluster:status(other).term)
    assert.equal("follower", cluster:status(other).role)
    cluster:mend(other, leader)
    finish(cluster)
  end)

  it("refuses a member that comes back with an empty disk", function ()
    local cluster = started { members = 3, seed = 10 }
    local leader = cluster:await_leader()
    local client = cluster:client()
    for i = 1, 10 do
      set(client, "x", i)
    end
    cluster:run_for(1 * S)
    local wiped = cluster:others(leader)[1]
    cluster:crash(wiped)
    cluster:wipe(wiped)
    cluster:start(wiped)
    cluster:run_for(5 * S)
    assert.is_true(cluster:result().wiped_refused > 0)
    assert.equal("stopped", cluster:status(wiped).state)
    assert.equal("wiped", cluster:status(wiped).code)
    set(client, "x", 11)
    finish(cluster)
  end)

  it("stops a member whose disk fails, and takes it back", function ()
    local cluster = started { members = 3, seed = 11 }
    local leader = cluster:await_leader()
    local client = cluster:client()
    set(client, "x", 1)
    cluster:fail(leader, "disk")
    set(client, "x", 2) -- succeeds through another member
    assert.equal("stopped", cluster:status(leader).state)
    assert.equal("io", cluster:status(leader).code)
    cluster:start(leader)
    assert.equal(2, (get(client, "x")))
    finish(cluster)
  end)

  it("stops a member whose machine has no memory, and takes it back",
  function ()
    local cluster = started { members = 3, seed = 12 }
    local leader = cluster:await_leader()
    local client = cluster:client()
    set(client, "x", 1)
    cluster:fail(leader, "machine")
    set(client, "x", 2)
    assert.equal("stopped", cluster:status(leader).state)
    assert.equal("no_memory", cluster:status(leader).code)
    cluster:start(leader)
    finish(cluster)
  end)

  it("ends a run at an option that makes no sense", function ()
    for _, options in ipairs {
      { members = 0 }, { members = 16 }, { clients = 65 },
      { delay_min_us = 5, delay_max_us = 4 },
    } do
      local result = sim.run(options)
      assert.is_false(result.ok)
      assert.equal("options", result.violation.name)
    end
    assert.has_error(function ()
      sim.run { lost = 1 }
    end, 'sim.run: unknown option "lost", did you mean "loss"?')
  end)
end)
