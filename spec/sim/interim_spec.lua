-- SPDX-License-Identifier: MIT
--
-- Tests the snapshots that the machine's work makes due, and the progress of a
-- replay. All times are simulated.

local sim = require "raft.sim"

local MS, S = 1000, 1000 * 1000
local COMMAND = { "set", "a", ("x"):rep(91) } -- takes the machine 100 ms

describe("sim: interim snapshots", function ()
  local cluster, client, leader

  local function start(given, limits)
    limits = limits or {}
    limits.snapshot_work_us = limits.snapshot_work_us or 1 * S
    limits.retained_entries = limits.retained_entries or 2
    limits.apply_entries = 2
    cluster = sim.new(sim.mix(sim.profiles.quiet, { members = 1, seed = 1,
      apply_byte_us = 1000, deadline_us = 60 * S, keep_traces = 100000,
      limits = limits }, given or {}))
    cluster:start_all()
    leader = cluster:await_leader(5 * S)
    client = cluster:client()
  end

  local function work(count)
    for _ = 1, count do
      assert.is_true(client:wait(client:propose(COMMAND)).ok)
    end
    cluster:run_for(200 * MS)
  end

  local function interims()
    return #cluster:records "^replica%.interim_snapshot"
  end

  -- Returns how long the member needs to apply its log again.
  local function restart(id)
    local began, last = cluster:now(), cluster:status(id).last
    cluster:kill(id)
    cluster:start(id)
    assert(cluster:run_until(function ()
      return (cluster:status(id).applied or 0) >= last
    end, 60 * S))
    return cluster:now() - began
  end

  after_each(function ()
    local result = cluster:result()
    cluster:close()
    assert.is_nil(result.violation)
  end)

  for name, given in pairs {
    ["alone"] = {},
    ["in a cluster"] = { members = 3 },
  } do
    it("keep the restart of each member short, " .. name, function ()
      start(given)
      work(55)
      assert.equal(5 * (given.members or 1), interims())
      for id = 1, given.members or 1 do
        assert.is_true(restart(id) < 2 * S)
      end
      assert.same({}, cluster:records "^replica%.replaying")
    end)
  end

  it("can be off, and a long replay then shows its progress", function ()
    start({}, { snapshot_work_us = 0 })
    work(55)
    local last = cluster:status(1).last
    assert.is_true(restart(1) > 5 * S)
    local shown = cluster:records "^replica%.replaying"
    assert.same({ 2, last }, { #shown, shown[1].fields.last })
    assert.equal(20, shown[2].fields.index - shown[1].fields.index)
  end)

  it("let a member get ahead that restarts again and again", function ()
    start { apply_byte_us = 0 }
    work(55)
    local last = cluster:status(1).last
    cluster:set("apply_byte_us", 1000)
    for _ = 1, 6 do
      cluster:kill(1)
      cluster:start(1)
      cluster:run_for(2 * S)
    end
    assert.is_true(cluster:status(1).applied > last)
  end)

  it("leave the log to a follower that lags", function ()
    start { members = 3 }
    work(1)
    local follower = leader % 3 + 1
    cluster:kill(follower)
    work(35)
    assert.equal(6, interims())
    cluster:start(follower)
    cluster:run_for(6 * S)
    assert.equal(cluster:status(leader).last, cluster:status(follower).applied)
    assert.equal(0, cluster:result().snapshots_sent)
  end)

  it("postpone no regular snapshot, in spite of restarts", function ()
    start({}, { snapshot_bytes = 8000 })
    for _ = 1, 5 do
      work(11)
      restart(1)
    end
    assert.equal(1, cluster:result().snapshots_taken)
  end)

  it("are followed by a snapshot that is asked for meanwhile", function ()
    start { copy_us = 1 * S }
    work(10)
    cluster:snapshot(1)
    cluster:run_for(3 * S)
    local status = cluster:status(1)
    assert.same({ 1, status.last - 2 }, { interims(), status.log_base })
  end)

  it("give way to a mark, so that states are compared", function ()
    start({ members = 3 }, { snapshot_rate = 1000, snapshot_bytes = 4000 })
    work(110)
    assert.equal(3 * 4, cluster:result().snapshots_taken)
    local at = {}
    for _, record in ipairs(cluster:records "^raft%.snapshot$") do
      at[record.fields.index] = (at[record.fields.index] or 0) + 1
    end
    assert.truthy(next(at))
    for _, members in pairs(at) do
      assert.equal(3, members)
    end
    assert.same({}, cluster:records "^replica%.snapshot_failed")
  end)

  it("do not make the commands after a mark wait", function ()
    start({ members = 3 }, { snapshot_rate = 2, snapshot_bytes = 2200 })
    work(6)
    cluster:snapshot(leader) -- so only the followers begin one
    cluster:run_for(100 * S)
    work(12)
    cluster:run_for(1 * S)
    assert.equal(cluster:status(leader).last,
      cluster:status(leader % 3 + 1).applied)
  end)

  it("count as regular on the follower that receives one", function ()
    start { members = 3 }
    work(12)
    local follower = leader % 3 + 1
    cluster:kill(follower)
    work(5)
    cluster:snapshot(leader)
    cluster:run_for(1 * S)
    work(20)
    cluster:start(follower)
    cluster:run_for(3 * S)
    assert.equal(cluster:status(leader).last, cluster:status(follower).log_base)
    cluster:fill(follower, 0) -- a needless snapshot would fail
    cluster:snapshot(follower)
    cluster:run_for(1 * S)
    assert.same({}, cluster:records "^replica%.snapshot_failed")
  end)

  it("give way to an upgrade", function ()
    start({ members = 3, editions = 1 }, { snapshot_rate = 2 })
    work(1)
    cluster:snapshot(leader) -- so only the followers begin one
    cluster:run_for(100 * S)
    work(9)
    cluster:upgrade(leader, "third")
    cluster:run_for(2 * S)
    assert.equal("ok", cluster:status(leader).upgrade_code)
  end)

  it("do not take an operator's snapshot along if they fail", function ()
    start { copy_us = 1 * S }
    work(10)
    cluster:snapshot(1)
    cluster:fill(1, 0)
    cluster:run_for(3 * S)
    assert.equal(2, #cluster:records "^replica%.snapshot_failed")
  end)

  it("become rarer if they take long", function ()
    start { copy_us = 1 * S }
    work(120)
    assert.equal(4, interims()) -- after 1, 2, 4 and 4 s of work
  end)

  it("go on after the process was paused during one", function ()
    start { copy_us = 240 * MS }
    work(10)
    cluster:pause(1)
    cluster:run_for(100 * S)
    assert.equal(0, interims())
    cluster:resume(1)
    work(25)
    assert.equal(2, interims())
  end)

  it("become rarer while they fail", function ()
    start()
    work(1)
    cluster:fill(1, 1) -- the log goes on in the segment that it has
    work(75)
    assert.equal(3, #cluster:records "^replica%.snapshot_failed")
  end)

  it("occur in the profile of their name", function ()
    cluster = sim.new(sim.mix(sim.profiles.interims,
      { seed = 1, keep_traces = 100000 }))
    cluster:run()
    assert.is_true(interims() >= 3)
  end)
end)
