-- SPDX-License-Identifier: MIT
--
-- Tests members whose machine has its own database. After a restart, that is
-- ahead of the applied index until the replay has caught up.

local harness = require "spec.support.harness"
local probe = require "raft.probe"

local SECOND = 1e6

local function with_databases(count, limits, source)
  local made = probe.cluster { members = count, limits = limits }
  assert(made:init())
  for id = 1, count do
    made:set_source(id, source or "one")
    made:keep_machine(id, true)
    made:start(id)
  end
  made:run(2 * SECOND)
  return made
end

-- Returns a cluster of three with databases, its leader and its followers.
local function three(limits, source)
  local made = with_databases(3, limits, source)
  local leader = harness.leader(made, 3)
  return made, leader, leader % 3 + 1, (leader + 1) % 3 + 1
end

-- Checks a member's newest snapshot by starting the member without its
-- database.
local function assert_restores(made, id, commands)
  made:kill(id)
  made:keep_machine(id, false)
  made:start(id)
  made:run(3 * SECOND)
  assert.same(commands, harness.applied(made, id))
end

-- The first restart replays up to the record of results, and then drops it.
local function restart_without_record(made, id)
  for _ = 1, 2 do
    made:kill(id)
    made:start(id)
    made:run(SECOND)
  end
end

describe("replica: a database that is ahead", function ()
  it("puts off the snapshot of a mark until it is reached", function ()
    local made, leader, follower = three { snapshot_bytes = 2000 }
    harness.fill(made, leader, 2)
    made:run(SECOND)
    made:bare_machine(follower, true) -- so that it misses the marks
    while made:status(leader).snapshot == 0 do
      harness.fill(made, leader, 1)
    end
    harness.fill(made, leader, 3)
    made:run(SECOND)
    made:kill(follower)
    made:bare_machine(follower, false)
    made:start(follower)
    made:run(3 * SECOND)
    assert.equal(1, made:status(follower).snapshots_taken)
    assert_restores(made, follower, harness.applied(made, leader))
  end)

  it("puts off a snapshot that is due by the size of the log", function ()
    local made = harness.new { limits = { snapshot_bytes = 2000,
      apply_entries = 4 } }
    made:keep_machine(1, true)
    made:bare_machine(1, true)
    harness.fill(made, 1, 60)
    local commands = harness.applied(made, 1)
    made:kill(1)
    made:bare_machine(1, false)
    made:start(1)
    made:run(3 * SECOND)
    assert.equal(1, made:status(1).snapshots_taken)
    assert_restores(made, 1, commands)
  end)

  it("proves no entry of a follower's log to be committed", function ()
    local made, deposed, follower, other = three()
    harness.fill(made, deposed, 1)
    made:run(SECOND)
    harness.cut_off(made, deposed, true)
    for _ = 1, 5 do
      harness.client(made, deposed):propose "uncommitted"
    end
    made:run(SECOND / 10)
    made:kill(deposed)
    harness.cut_off(made, deposed, false)
    made:run(5 * SECOND)
    local leader = made:status(follower).leader
    harness.fill(made, leader, 2)
    -- The operator gives the deposed leader a copy of another database.
    local held = made:status(leader).applied
    made:set_held(deposed, held, 1)
    made:keep_machine(deposed, false)
    harness.cut_off(made, deposed, true)
    made:start(deposed)
    made:run(SECOND)
    assert.is_true(made:status(deposed).last >= held)
    assert.is_true(made:status(deposed).commit < held - 2)
    local refusal = harness.client(made, deposed):order("snapshot", {})
    assert.equal("busy", refusal.code)
    assert.matches("database is at entry " .. held, refusal.message)
    harness.cut_off(made, deposed, false)
    harness.fill(made, leader, 1, "later")
    made:run(5 * SECOND)
    assert.same({ "later1" }, harness.applied(made, deposed))
    assert.equal(made:status(other).commit, made:status(deposed).commit)
  end)

  it("lets no follower commit, not even to replace a snapshot", function ()
    local made, leader, follower, other = three()
    harness.fill(made, leader, 2)
    made:run(SECOND)
    assert(made:snapshot(follower))
    harness.fill(made, leader, 2)
    made:run(SECOND)
    made:kill(leader)
    made:run(5 * SECOND) -- the next term
    made:kill(other)
    restart_without_record(made, follower)
    assert(made:flip(follower, harness.snapshots(made, follower)[1], 520))
    local client = harness.client(made, follower)
    local index = client:ask("backup", { "stale" }).result.index
    client:ask("backup_read", { index, 0 })
    made:run(SECOND)
    assert.matches("until a leader", client:ask("backup", { "stale" }).message)
    assert.equal(index, made:status(follower).commit)
  end)

  it("lets a leader replace a snapshot that its majority needs", function ()
    local made, leader, follower, behind = three { retained_entries = 1,
      segment_bytes = 4096 }
    made:kill(behind)
    harness.fill(made, leader, 100)
    assert(made:snapshot(leader))
    harness.fill(made, leader, 5)
    made:kill(follower)
    restart_without_record(made, leader)
    assert(made:flip(leader, harness.snapshots(made, leader)[1], 520))
    made:start(behind)
    made:run(30 * SECOND)
    assert.equal(105, #harness.applied(made, behind))
  end)

  it("makes a leader step down if it includes its demotion", function ()
    local made = with_databases(4, { retained_entries = 1,
      segment_bytes = 4096 })
    local demoted = harness.leader(made, 4)
    local one, two, behind = demoted % 4 + 1, (demoted + 1) % 4 + 1,
      (demoted + 2) % 4 + 1
    made:kill(behind)
    harness.fill(made, demoted, 100)
    assert(made:snapshot(demoted))
    harness.client(made, demoted):order("set_members",
      { { voters = { one, two, behind }, learners = { demoted } } })
    made:run(5 * SECOND)
    harness.fill(made, made:status(one).leader, 5)
    made:run(SECOND)
    made:kill(one)
    made:kill(two)
    restart_without_record(made, demoted)
    assert(made:flip(demoted, harness.snapshots(made, demoted)[1], 520))
    -- Only the demoted member reaches a majority, so it is elected again.
    made:cut(one, behind, true)
    made:start(one)
    made:start(behind)
    made:run(30 * SECOND)
    assert.is_true(made:status(demoted).commit > 105)
    made:cut(one, behind, false)
    made:run(10 * SECOND)
    assert.equal(one, made:status(demoted).leader)
    assert.equal(105, #harness.applied(made, behind))
  end)

  it("names itself if a stale backup has to wait for a leader", function ()
    local made, leader, follower, other = three(nil, "") -- no version of code
    harness.fill(made, leader, 5)
    made:run(SECOND)
    local held = made:status(follower).applied
    for id = 1, 3 do
      made:kill(id)
    end
    made:start(follower)
    made:run(SECOND)
    local client = harness.client(made, follower)
    assert.matches(("database is at entry %d, .* until a leader"):format(held),
      client:ask("backup", { "stale" }).message)
    assert.equal(held,
      client:ask("status", { "state_hash" }).result.state_hash_index)
    assert.truthy(client:query("any", "stale").result)
    made:start(other)
    made:run(5 * SECOND)
    assert.is_true(client:ask("backup", { "stale" }).result.index >= held)
  end)
end)
