-- SPDX-License-Identifier: MIT
--
-- Tests members whose machine has its own database. After a restart, that is
-- ahead of the applied index until the replay has caught up.

local harness = require "spec.support.harness"
local probe = require "raft.probe"

local SECOND = 1e6

local function with_databases(count, limits, source)
  local cluster = probe.cluster { members = count, limits = limits }
  assert(cluster:init())
  for id = 1, count do
    cluster:set_source(id, source or "one")
    cluster:keep_machine(id, true)
    cluster:start(id)
  end
  cluster:run(2 * SECOND)
  return cluster
end

-- Returns a cluster of three with databases, its leader and its followers.
local function three(limits, source)
  local cluster = with_databases(3, limits, source)
  local leader = harness.leader(cluster, 3)
  return cluster, leader, leader % 3 + 1, (leader + 1) % 3 + 1
end

-- Checks a member's newest snapshot by starting the member without its
-- database.
local function assert_restores(cluster, id, commands)
  cluster:kill(id)
  cluster:keep_machine(id, false)
  cluster:start(id)
  cluster:run(3 * SECOND)
  assert.same(commands, harness.applied(cluster, id))
end

-- The first restart replays up to the record of results, and then drops it.
local function restart_without_record(cluster, id)
  for _ = 1, 2 do
    cluster:kill(id)
    cluster:start(id)
    cluster:run(SECOND)
  end
end

describe("replica: a database that is ahead", function ()
  it("puts off the snapshot of a mark until it is reached", function ()
    local cluster, leader, follower = three { snapshot_bytes = 2000 }
    harness.fill(cluster, leader, 2)
    cluster:run(SECOND)
    cluster:bare_machine(follower, true) -- so that it misses the marks
    while cluster:status(leader).snapshot == 0 do
      harness.fill(cluster, leader, 1)
    end
    harness.fill(cluster, leader, 3)
    cluster:run(SECOND)
    cluster:kill(follower)
    cluster:bare_machine(follower, false)
    cluster:start(follower)
    cluster:run(3 * SECOND)
    assert.equal(1, cluster:status(follower).snapshots_taken)
    assert_restores(cluster, follower, harness.applied(cluster, leader))
  end)

  it("puts off a snapshot that is due by the size of the log", function ()
    local cluster = harness.new { limits = { snapshot_bytes = 2000,
      apply_entries = 4 } }
    cluster:keep_machine(1, true)
    cluster:bare_machine(1, true)
    harness.fill(cluster, 1, 60)
    local commands = harness.applied(cluster, 1)
    cluster:kill(1)
    cluster:bare_machine(1, false)
    cluster:start(1)
    cluster:run(3 * SECOND)
    assert.equal(1, cluster:status(1).snapshots_taken)
    assert_restores(cluster, 1, commands)
  end)

  it("proves no entry of a follower's log to be committed", function ()
    local cluster, deposed, follower, other = three()
    harness.fill(cluster, deposed, 1)
    cluster:run(SECOND)
    harness.cut_off(cluster, deposed, true)
    for _ = 1, 5 do
      harness.client(cluster, deposed):propose "uncommitted"
    end
    cluster:run(SECOND / 10)
    cluster:kill(deposed)
    harness.cut_off(cluster, deposed, false)
    cluster:run(5 * SECOND)
    local leader = cluster:status(follower).leader
    harness.fill(cluster, leader, 2)
    -- The operator gives the deposed leader a copy of another database.
    local held = cluster:status(leader).applied
    cluster:set_held(deposed, held, 1)
    cluster:keep_machine(deposed, false)
    harness.cut_off(cluster, deposed, true)
    cluster:start(deposed)
    cluster:run(SECOND)
    assert.is_true(cluster:status(deposed).last >= held)
    assert.is_true(cluster:status(deposed).commit < held - 2)
    local refusal = harness.client(cluster, deposed):order("snapshot", {})
    assert.equal("busy", refusal.code)
    assert.matches("database is at entry " .. held, refusal.message)
    harness.cut_off(cluster, deposed, false)
    harness.fill(cluster, leader, 1, "later")
    cluster:run(5 * SECOND)
    assert.same({ "later1" }, harness.applied(cluster, deposed))
    assert.equal(cluster:status(other).commit, cluster:status(deposed).commit)
  end)

  it("lets no follower commit, not even to replace a snapshot", function ()
    local cluster, leader, follower, other = three()
    harness.fill(cluster, leader, 2)
    cluster:run(SECOND)
    assert(cluster:snapshot(follower))
    harness.fill(cluster, leader, 2)
    cluster:run(SECOND)
    cluster:kill(leader)
    cluster:run(5 * SECOND) -- the next term
    cluster:kill(other)
    restart_without_record(cluster, follower)
    assert(cluster:flip(follower, harness.snapshots(cluster, follower)[1], 520))
    local client = harness.client(cluster, follower)
    local index = client:ask("backup", { "stale" }).result.index
    client:ask("backup_read", { index, 0 })
    cluster:run(SECOND)
    assert.matches("until a leader", client:ask("backup", { "stale" }).message)
    assert.equal(index, cluster:status(follower).commit)
  end)

  it("lets a leader replace a snapshot that its majority needs", function ()
    local cluster, leader, follower, behind = three { retained_entries = 1,
      segment_bytes = 4096 }
    cluster:kill(behind)
    harness.fill(cluster, leader, 100)
    assert(cluster:snapshot(leader))
    harness.fill(cluster, leader, 5)
    cluster:kill(follower)
    restart_without_record(cluster, leader)
    assert(cluster:flip(leader, harness.snapshots(cluster, leader)[1], 520))
    cluster:start(behind)
    cluster:run(30 * SECOND)
    assert.equal(105, #harness.applied(cluster, behind))
  end)

  it("makes a leader step down if it includes its demotion", function ()
    local cluster = with_databases(4, { retained_entries = 1,
      segment_bytes = 4096 })
    local demoted = harness.leader(cluster, 4)
    local one, two, behind = demoted % 4 + 1, (demoted + 1) % 4 + 1,
      (demoted + 2) % 4 + 1
    cluster:kill(behind)
    harness.fill(cluster, demoted, 100)
    assert(cluster:snapshot(demoted))
    harness.client(cluster, demoted):order("set_members",
      { { voters = { one, two, behind }, learners = { demoted } } })
    cluster:run(5 * SECOND)
    harness.fill(cluster, cluster:status(one).leader, 5)
    cluster:run(SECOND)
    cluster:kill(one)
    cluster:kill(two)
    restart_without_record(cluster, demoted)
    assert(cluster:flip(demoted, harness.snapshots(cluster, demoted)[1], 520))
    -- Only the demoted member reaches a majority, so it is elected again.
    cluster:cut(one, behind, true)
    cluster:start(one)
    cluster:start(behind)
    cluster:run(30 * SECOND)
    assert.is_true(cluster:status(demoted).commit > 105)
    cluster:cut(one, behind, false)
    cluster:run(10 * SECOND)
    assert.equal(one, cluster:status(demoted).leader)
    assert.equal(105, #harness.applied(cluster, behind))
  end)

  it("names itself if a stale backup has to wait for a leader", function ()
    -- There is no version of code.
    local cluster, leader, follower, other = three(nil, "")
    harness.fill(cluster, leader, 5)
    cluster:run(SECOND)
    local held = cluster:status(follower).applied
    for id = 1, 3 do
      cluster:kill(id)
    end
    cluster:start(follower)
    cluster:run(SECOND)
    local client = harness.client(cluster, follower)
    assert.matches(("database is at entry %d, .* until a leader"):format(held),
      client:ask("backup", { "stale" }).message)
    assert.equal(held,
      client:ask("status", { "state_hash" }).result.state_hash_index)
    assert.truthy(client:query("any", "stale").result)
    cluster:start(other)
    cluster:run(5 * SECOND)
    assert.is_true(client:ask("backup", { "stale" }).result.index >= held)
  end)
end)
