-- SPDX-License-Identifier: MIT
--
-- Tests logs and snapshots in format 1, from before any agreement on features.
-- The specs of sessions and of series test the rules of the single features.

local harness = require "spec.support.harness"
local old_log = require "spec.support.old_log"
local probe = require "raft.probe"

local SECOND = 1e6

describe("replica: a log in format 1", function ()
  local made, client, session, before

  before_each(function ()
    made, client = old_log.begin(old_log.ALL,
      { retained_entries = 0, segment_bytes = 4096, batch_bytes = 1024 })
    session = client:open_session()
    assert.equal(1, client:apply("first", session, 1, 1).result)
    harness.fill(made, 1, 20)
    assert.same({ 1, 3 }, { harness.status(made, 1).format, session })
    before = harness.applied(made, 1)
  end)

  -- The member has the old state and session, and stores names from now on.
  local function assert_serves(id)
    local ann = harness.client(made, id, 2, "ann")
    assert.same(before, harness.applied(made, id))
    assert.equal(1, ann:ask("propose", { "first", session, 1, 1 }).result)
    assert.equal("ann", ann:ask("propose", { "who" }).result)
    assert.equal(harness.AGREED, harness.status(made, id).features_agreed)
  end

  local function assert_follower_serves()
    client:order("transfer", { 2 })
    made:run(SECOND)
    assert_serves(2)
  end

  it("is replayed, also by members that join", function ()
    old_log.update(made)
    assert.equal(0, harness.status(made, 2).snapshots_installed)
    assert_follower_serves()
  end)

  it("has snapshots of version 1, which are loaded and sent", function ()
    assert(made:snapshot(1))
    local snapshots = harness.snapshots(made, 1)
    old_log.update(made)
    assert.same(snapshots, harness.snapshots(made, 2))
    assert_follower_serves()
    made:crash(2)
    made:start(2)
    made:run(3 * SECOND)
    assert.same(harness.applied(made, 1), harness.applied(made, 2))
  end)

  it("survives a recovery from such a snapshot", function ()
    assert(made:snapshot(1))
    made:crash(1)
    assert.equal("ok", probe.recover(made, 1, {}).status)
    harness.start_as(made, 1)
    made:run(2 * SECOND)
    assert_serves(1)
  end)

  it("makes names and keys wait until the agreement is applied", function ()
    local ann = harness.client(made, 1, 2, "ann")
    made:kill(1)
    made:set_version(1, 1, 1, harness.FEATURES)
    harness.start_held(made, 1)
    made:run(2 * SECOND)
    assert.equal("overloaded", ann:ask("propose", { "who" }).code)
    assert.equal("overloaded",
      client:ask("propose", { "x", { key = "k" } }).code)
    made:hold_machine(1, false)
    made:run(SECOND)
    assert_serves(1)
  end)
end)
