-- SPDX-License-Identifier: MIT
--
-- Waits for moments inside the protocol, and snapshots that shorten the log.

local raft = require "raft"
local tables = require "raft.internal.support.tables"

local function outcome(run, more)
  return raft.scenario(tables.copy({ run = run }, more)):run()
end

local function passes(run, more)
  local result = outcome(run, more)
  assert(result.ok, tostring(result))
  return result
end

local function count(cluster, pattern)
  return #cluster:events(pattern)
end

-- Kills a follower, and writes two values of this size without it.
local function leave_behind(cluster, bytes)
  local leader, client = cluster:await_leader(), cluster:client()
  local late = cluster:others(leader)[1]
  client:propose { "set", "x", 0 }
  cluster:kill(late)
  client:propose { "set", "y", ("y"):rep(bytes or 1) }
  client:propose { "set", "z", ("z"):rep(bytes or 1) }
  return leader, late
end

-- With these defaults, cluster:set_members returns at once.
local SPARES, HASTY = { sim_options = { spares = 2 } }, { wait = false }

describe("cluster:snapshot", function()
  it("returns with a short log, so that a follower is sent it", function()
    passes(function(cluster)
      local leader, late = leave_behind(cluster)
      assert.is_true(cluster:snapshot(leader))
      local status = cluster:status(leader)
      assert.equal(status.applied, status.snapshot_index)
      assert.equal(status.applied - 1, status.log_base)
      cluster:restart(late)
      assert.equal(late, (cluster:await_moment "snapshot_installed"))
    end)
  end)

  it("keeps the entries that the scenario retains", function()
    passes(function(cluster)
      local leader = leave_behind(cluster)
      assert.is_true(cluster:snapshot(leader))
      local status = cluster:status(leader)
      assert.equal(status.snapshot_index - 3, status.log_base)
    end, { sim_options = { limits = { retained_entries = 3 } } })
  end)

  it("does not hold up a nemesis, or a script that says so", function()
    for _, ask in ipairs {
      function(cluster, id) cluster:snapshot(id, { wait = false }) end,
      function(cluster, id)
        raft.nemesis.snapshot { target = id }:once(cluster)
      end,
      function(cluster, id)
        raft.nemesis.schedule { { at = "0s", "snapshot", id } }:run(cluster)
      end,
    } do
      passes(function(cluster)
        local leader = leave_behind(cluster)
        ask(cluster, leader)
        local status = cluster:status(leader)
        assert.is_true(status.snapshot_index < status.applied)
        cluster:sleep "1s"
        assert.equal(status.applied, cluster:status(leader).snapshot_index)
      end)
    end
  end)

  it("asks again if the member is busy with an older snapshot", function()
    passes(function(cluster)
      local leader = leave_behind(cluster, 300000)
      cluster:snapshot(leader, { wait = false })
      cluster:client():propose { "set", "x", 1 }
      local applied = cluster:status(leader).applied
      assert.is_true(cluster:snapshot(leader))
      assert.equal(applied, cluster:status(leader).snapshot_index)
    end, { sim_options = { limits = { snapshot_rate = 1000000 } } })
  end)

  it("says why the snapshot is not complete", function()
    local said = {}
    outcome(function(cluster)
      local leader, late = leave_behind(cluster)
      said[1] = select(2, cluster:snapshot(late))
      cluster:spawn(function() cluster:pause(leader) end)
      said[2] = select(2, cluster:snapshot(leader))
      cluster:resume(leader)
      cluster:restart(late)
      cluster:client():propose { "set", "x", 1 }
      leader = cluster:leader()
      cluster:spawn(function() cluster:kill(leader) end)
      said[3] = select(2, cluster:snapshot(leader))
    end)
    assert.matches("is down$", said[1])
    assert.matches("has not completed one within 30s$", said[2])
    assert.matches("is down$", said[3])
  end)
end)

describe("cluster:await_moment", function()
  it("lets a follower crash while it receives a snapshot", function()
    passes(function(cluster)
      local leader, late = leave_behind(cluster, 1)
      assert(cluster:snapshot(leader))
      cluster:restart(late)
      cluster:await_moment("snapshot_half_sent", late)
      cluster:crash(late)
      cluster:restart(late)
      cluster:await_moment("snapshot_installed", late)
    end)
  end)

  it("stops at each step of a change of members", function()
    passes(function(cluster)
      local leader = cluster:await_leader()
      cluster:client():propose { "set", "x", 1 }
      cluster:set_members({ leader, 4, 5 }, {}, HASTY)
      assert.same({ leader, true },
        { cluster:await_moment "joint_configuration" })
      local joint = cluster:status(leader).last
      assert.is_true(cluster:status(leader).commit < joint)
      assert.same({ leader, true },
        { cluster:await_moment "configuration_appended" })
      assert.equal(joint, cluster:status(leader).commit)
      cluster:await_moment "configuration_committed"
      assert.equal(joint + 1, cluster:status(leader).commit)
    end, SPARES)
  end)

  it("sees what a request has caused at once, and only once", function()
    local result = outcome(function(cluster)
      local leader, waiters = cluster:await_leader(), {}
      cluster:client():propose { "set", "x", 1 }
      local function wait()
        cluster:await_moment "joint_configuration"
        table.insert(waiters, cluster:now())
      end
      cluster:spawn(wait) -- already waits at the request
      cluster:sleep "100ms"
      local asked = cluster:now()
      cluster:spawn(wait) -- begins after the request
      cluster:set_members({ leader }, {}, HASTY)
      wait()
      cluster:spawn(function()
        cluster:sleep "1ms"
        assert.same({ asked, asked, asked }, waiters)
      end)
      cluster:await_moment("joint_configuration", "1s")
    end, SPARES)
    assert.matches('moments_spec.lua:%d+: cluster:await_moment: expected'
      .. ' "joint_configuration" within 1s, got none; at least two voters',
      result.violation.text)
  end)

  it("stops at each step of a snapshot, small or large", function()
    for _, bytes in ipairs { 1, 200000 } do
      passes(function(cluster)
        local leader, late = leave_behind(cluster, bytes)
        cluster:snapshot(leader)
        local index = cluster:status(leader).snapshot_index
        cluster:restart(late)
        assert.same({ late, true },
          { cluster:await_moment "snapshot_half_sent" })
        assert.equal(0, count(cluster, "^raft%.install"))
        cluster:await_moment("snapshot_received", late)
        assert.is_true(cluster:status(late).applied < index)
        cluster:await_moment("snapshot_installed", late)
        assert.equal(index, cluster:status(late).applied)
        assert.equal(1, count(cluster, "^replica%.halfway"))
      end)
    end
  end)

  it("stops at each step of a change of leader", function()
    passes(function(cluster)
      local old, client = cluster:await_leader(), cluster:client()
      client:propose { "set", "x", 1 }
      cluster:partition({ old }, cluster:others(old))
      cluster:spawn(function()
        cluster:client(old, { timeout = "100ms" }):try("propose",
          { "set", "x", 2 })
      end)
      local down = cluster:spawn(function()
        cluster:await_moment("stepped_down", old)
        assert.equal("follower", cluster:status(old).role)
      end)
      local id = cluster:await_moment "candidate"
      assert.equal("candidate", cluster:status(id).role)
      id = cluster:await_moment "leader"
      local status = cluster:status(id)
      assert.equal("leader", status.role)
      assert.is_true(status.commit < status.last)
      down:wait()
      cluster:heal()
      assert.equal(old, (cluster:await_moment "log_truncated"))
    end)
  end)

  it("ignores other members, and the past", function()
    local result = outcome(function(cluster)
      local leader = cluster:await_leader()
      cluster:sleep "1s"
      cluster:kill(leader)
      cluster:await_moment("leader", leader, "5s")
    end)
    assert.matches('expected "leader" at member %d within 5s, got none$',
      result.violation.text)
  end)

  it("ignores what has happened during cluster:settle", function()
    passes(function(cluster)
      cluster:settle()
      local old = cluster:await_leader()
      cluster:kill(old)
      assert.not_equal(old, (cluster:await_moment "leader"))
    end)
  end)

  it("says that a moment has passed", function()
    local result = outcome(function(cluster)
      local leader = cluster:await_leader()
      cluster:client():propose { "set", "x", 1 }
      cluster:set_members({ leader, 4, 5 }, {}, HASTY)
      cluster:spawn(function() cluster:settle() end) -- runs without a stop
      assert.same({ leader, false },
        { cluster:await_moment "joint_configuration" })
    end, SPARES)
    assert.matches("came too late.*idle_step", result.unknown)
  end)

  it("lists the moments if it gets another name", function()
    assert.matches("expected one of candidate, leader, ",
      outcome(function(cluster)
        cluster:await_moment "joint"
      end).violation.text)
  end)
end)
