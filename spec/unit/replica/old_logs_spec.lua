-- SPDX-License-Identifier: MIT
--
-- Tests logs and snapshots in format 1, from before any agreement on features.
-- The specs of sessions and of series test the rules of the single features.

local harness = require "spec.support.harness"
local old_log = require "spec.support.old_log"
local probe = require "raft.probe"

local SECOND = 1e6

describe("replica: a log in format 1", function ()
  local cluster, client, session, before

  before_each(function ()
    cluster, client = old_log.begin(old_log.ALL,
      { retained_entries = 0, segment_bytes = 4096, batch_bytes = 1024 })
    session = client:open_session()
    assert.equal(1, client:apply("first", session, 1, 1).result)
    harness.fill(cluster, 1, 20)
    assert.same({ 1, 3 }, { harness.status(cluster, 1).format, session })
    before = harness.applied(cluster, 1)
  end)

  -- The member has the old state and session, and stores names from now on.
  local function assert_serves(id)
    local ann = harness.client(cluster, id, 2, "ann")
    assert.same(before, harness.applied(cluster, id))
    assert.equal(1, ann:ask("propose", { "first", session, 1, 1 }).result)
    assert.equal("ann", ann:ask("propose", { "who" }).result)
    assert.equal(harness.AGREED, harness.status(cluster, id).features_agreed)
  end

  local function assert_follower_serves()
    client:order("transfer", { 2 })
    cluster:run(SECOND)
    assert_serves(2)
  end

  it("is replayed, also by members that join", function ()
    old_log.update(cluster)
    assert.equal(0, harness.status(cluster, 2).snapshots_installed)
    assert_follower_serves()
  end)

  it("has snapshots of version 1, which are loaded and sent", function ()
    assert(cluster:snapshot(1))
    local snapshots = harness.snapshots(cluster, 1)
    old_log.update(cluster)
    assert.same(snapshots, harness.snapshots(cluster, 2))
    assert_follower_serves()
    cluster:crash(2)
    cluster:start(2)
    cluster:run(3 * SECOND)
    assert.same(harness.applied(cluster, 1), harness.applied(cluster, 2))
  end)

  it("survives a recovery from such a snapshot", function ()
    assert(cluster:snapshot(1))
    cluster:crash(1)
    assert.equal("ok", probe.recover(cluster, 1, {}).status)
    harness.start_as(cluster, 1)
    cluster:run(2 * SECOND)
    assert_serves(1)
  end)

  it("makes names and keys wait until the agreement is applied", function ()
    local ann = harness.client(cluster, 1, 2, "ann")
    cluster:kill(1)
    cluster:set_version(1, 1, 1, harness.FEATURES)
    harness.start_held(cluster, 1)
    cluster:run(2 * SECOND)
    assert.equal("overloaded", ann:ask("propose", { "who" }).code)
    assert.equal("overloaded",
      client:ask("propose", { "x", { key = "k" } }).code)
    cluster:hold_machine(1, false)
    cluster:run(SECOND)
    assert_serves(1)
  end)
end)
