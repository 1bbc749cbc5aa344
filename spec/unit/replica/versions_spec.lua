-- SPDX-License-Identifier: MIT
--
-- Tests members of different builds: which protocol they use, and when the
-- cluster enables a feature that only some builds support.

local core = require "raft.core"
local harness = require "spec.support.harness"
local old_log = require "spec.support.old_log"
local probe = require "raft.probe"

local NEW = harness.LATER
local AGREED_IN_1_10 = harness.AGREED - old_log.LASTING_KEYS

-- A build is the newest and the oldest protocol version that it supports, and
-- its feature bits.
local OWN = { 1, 1, harness.FEATURES }
local NEWER = { 2, 1, harness.FEATURES + NEW }

local function start(cluster, id, build)
  cluster:kill(id)
  cluster:set_version(id, build[1], build[2], build[3])
  cluster:start(id)
end

-- Starts a member for each of the 'builds', in a cluster of three.
local function new_cluster(builds)
  local cluster = probe.cluster { members = 3, traces = true }
  assert(cluster:init())
  for id, build in ipairs(builds) do
    cluster:set_source(id, "one")
    start(cluster, id, build)
  end
  cluster:run(3e6)
  return cluster
end

local page = harness.status

-- Lists for each member the agreed features that this build lacks.
local function agreed(cluster)
  local list = {}
  for id = 1, 3 do
    list[id] = cluster:state(id) == "up"
      and page(cluster, id).features_agreed - harness.AGREED
  end
  return list
end

-- Returns the semantics that the leader allows for an upgrade.
local function semantics(cluster)
  local leader = harness.client(cluster, harness.leader(cluster, 3))
  return leader:order("version", {}).result.semantics
end

describe("replica: versions", function ()
  it("members of one build agree on its features once", function ()
    local cluster = new_cluster { OWN, OWN, OWN }
    cluster:run(5e6)
    assert.same({ 0, 0, 0 }, agreed(cluster))
    assert.equal(4, page(cluster, 1).last,
      "configuration, no-op, agreement and version")
  end)

  it("members of three builds use their common protocol", function ()
    local cluster = new_cluster { NEWER, OWN, { 4, 1, harness.FEATURES } }
    harness.leader(cluster, 3)
    local client = harness.client(cluster, harness.leader(cluster, 3), 77)
    client:propose "one"
    cluster:settle()
    assert.same({ 0, 0, 0 }, agreed(cluster))
    local function spoken(id)
      local list = {}
      for i, member in ipairs(page(cluster, id).members) do
        list[i] = member.protocol or 0
      end
      return list
    end
    assert.same({ 0, 1, 2 }, spoken(1))
    assert.same({ 1, 0, 1 }, spoken(2))
    assert.same({ 2, 1, 0 }, spoken(3))
  end)

  it("a protocol that nobody else speaks is refused with both ranges",
    function ()
      local cluster = new_cluster { OWN, OWN, { 3, 2, harness.FEATURES } }
      assert.matches('replica.refused peer=3 code=unsupported why="expected a '
        .. "protocol from 1 to 1, got 2 to 3", cluster:traces(), 1, true)
      assert.is_true(harness.leader(cluster, 3) ~= 3)
    end)

  it("a feature is off until all announced it, and then on everywhere, at one"
    .. " index", function ()
      local cluster = new_cluster { NEWER, NEWER, OWN }
      assert.same({ 0, 0, 0 }, agreed(cluster))
      local before = page(cluster, 1).last
      cluster:run(5e6)
      assert.equal(before, page(cluster, 1).last, "nothing is proposed")
      start(cluster, 3, NEWER)
      cluster:run(5e6)
      assert.same({ NEW, NEW, NEW }, agreed(cluster))
    end)

  it("an absent member counts as one of 2.0", function ()
    local cluster = new_cluster { OWN, OWN }
    start(cluster, 1, NEWER)
    start(cluster, 2, NEWER)
    cluster:run(5e6)
    assert.same({ 0, 0, false }, agreed(cluster))
    assert.equal(9, semantics(cluster))
    start(cluster, 3, NEWER)
    cluster:run(5e6)
    assert.same({ NEW, NEW, NEW }, agreed(cluster))
  end)

  it("an absent member does not delay the features of 1.10", function ()
    local cluster = old_log.begin(old_log.ALL)
    harness.fill(cluster, 1, 1)
    harness.client(cluster, 1):order("set_members",
      { { voters = { 1 }, learners = { { 2, "host:2" } } } })
    assert.equal(2, #page(cluster, 1).members)
    start(cluster, 1, NEWER)
    cluster:run(3e6)
    assert.equal(AGREED_IN_1_10, page(cluster, 1).features_agreed)
  end)

  it("an enabled feature survives restarts and excludes builds without it",
    function ()
      local cluster = new_cluster { NEWER, NEWER, NEWER }
      assert.same({ NEW, NEW, NEW }, agreed(cluster))
      cluster:crash(2)
      cluster:start(2)
      cluster:run(3e6)
      assert.same({ NEW, NEW, NEW }, agreed(cluster))
      cluster:traces()
      start(cluster, 3, OWN)
      cluster:run(3e6)
      local state, code = cluster:state(3)
      assert.same({ "stopped", "unsupported" }, { state, code })
      assert.matches("expected features 128510, that the members have agreed "
        .. "on, got 3ffdf (luaraft " .. core.version .. "),",
        cluster:traces(), 1, true)
      assert.same({ NEW, NEW, false }, agreed(cluster))
    end)

  local LACKS = "the members have agreed on features 128510, this version "
    .. "lacks 100000: run a newer one"

  it("a build stops with a reason at an unknown feature in its log", function ()
    local cluster = probe.cluster { members = 1 }
    assert(cluster:init())
    start(cluster, 1, NEWER)
    cluster:run(3e6)
    assert.equal(harness.AGREED + NEW, page(cluster, 1).features_agreed)
    start(cluster, 1, OWN)
    cluster:run(3e6)
    assert.same({ "stopped", "unsupported", LACKS }, { cluster:state(1) })
  end)

  it("snapshots store the enabled features", function ()
    local cluster = probe.cluster { members = 1, traces = true,
      limits = { snapshot_bytes = 1000, retained_entries = 2,
        segment_bytes = 4096, batch_bytes = 1024 } }
    assert(cluster:init())
    start(cluster, 1, NEWER)
    cluster:run(2e6)
    harness.fill(cluster, 1, 80)
    assert.is_true(page(cluster, 1).log_base > 5)
    cluster:crash(1)
    cluster:start(1)
    cluster:run(2e6)
    assert.equal(harness.AGREED + NEW, page(cluster, 1).features_agreed)
    start(cluster, 1, OWN)
    cluster:run(2e6)
    assert.same({ "stopped", "unsupported", LACKS }, { cluster:state(1) })
  end)
end)

describe("replica: --hold-features", function ()
  local function restart(cluster, id, build, holds)
    cluster:hold_features(id, holds)
    start(cluster, id, build)
    cluster:run(5e6)
  end

  local function updated(holder)
    local cluster = new_cluster { OWN, OWN, OWN }
    for id = 1, 3 do
      restart(cluster, id, NEWER, id == holder)
    end
    return cluster
  end

  it("on any one member keeps the way back open", function ()
    for holder = 1, 3 do
      local cluster = updated(holder)
      assert.same({ 0, 0, 0 }, agreed(cluster))
      for id = 1, 3 do
        assert.equal(holder, page(cluster, id).features_held_by)
      end
      for id = 1, 3 do
        restart(cluster, id, OWN, false)
      end
      assert.same({ 0, 0, 0 }, agreed(cluster))
    end
  end)

  it("holds while that member is down, and ends without it", function ()
    local cluster = updated(3)
    cluster:kill(3)
    restart(cluster, 1, NEWER, false)
    assert.same({ 0, 0, false }, agreed(cluster))
    cluster:start(3)
    restart(cluster, 3, NEWER, false)
    assert.same({ NEW, NEW, NEW }, agreed(cluster))
    assert.is_nil(page(cluster, 1).features_held_by)
  end)

  it("holds no feature of 1.10, and no semantics of 2.0", function ()
    local cluster = old_log.begin(old_log.ALL)
    harness.fill(cluster, 1, 1)
    cluster:set_source(1, "one")
    restart(cluster, 1, NEWER, true)
    assert.equal(AGREED_IN_1_10, page(cluster, 1).features_agreed)
    assert.same({ 1, 9 },
      { page(cluster, 1).machine_version, semantics(cluster) })
  end)

  it("is refused by a member of a new cluster", function ()
    local cluster = new_cluster {}
    restart(cluster, 1, OWN, true)
    assert.same({ "refused", "invalid", "a new cluster has no earlier release "
      .. "to go back to: start without --hold-features" }, { cluster:state(1) })
    restart(cluster, 1, OWN, false)
    assert.equal("up", (cluster:state(1)))
  end)

  it("is allowed for a member that joins", function ()
    local cluster = old_log.begin(0)
    cluster:hold_features(2, true)
    old_log.update(cluster)
    assert.equal(2, page(cluster, 1).features_held_by)
  end)

  it("is allowed for a cluster that was restored", function ()
    local cluster = new_cluster { OWN, OWN, OWN }
    harness.fill(cluster, harness.leader(cluster, 3), 1)
    cluster:run(1e6)
    for id = 1, 3 do
      cluster:crash(id)
    end
    assert.equal("ok", probe.recover(cluster, 1, {}).status)
    restart(cluster, 1, NEWER, true)
    assert.same({ 0, false, false }, agreed(cluster))
  end)
end)
