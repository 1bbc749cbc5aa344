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

local function start(made, id, build)
  made:kill(id)
  made:set_version(id, build[1], build[2], build[3])
  made:start(id)
end

-- Starts a member for each of the 'builds', in a cluster of three.
local function cluster(builds)
  local made = probe.cluster { members = 3, traces = true }
  assert(made:init())
  for id, build in ipairs(builds) do
    made:set_source(id, "one")
    start(made, id, build)
  end
  made:run(3e6)
  return made
end

local page = harness.status

-- Lists for each member the agreed features that this build lacks.
local function agreed(made)
  local list = {}
  for id = 1, 3 do
    list[id] = made:state(id) == "up"
      and page(made, id).features_agreed - harness.AGREED
  end
  return list
end

-- Returns the semantics that the leader allows for an upgrade.
local function semantics(made)
  local leader = harness.client(made, harness.leader(made, 3))
  return leader:order("version", {}).result.semantics
end

describe("replica: versions", function ()
  it("members of one build agree on its features once", function ()
    local made = cluster { OWN, OWN, OWN }
    made:run(5e6)
    assert.same({ 0, 0, 0 }, agreed(made))
    assert.equal(4, page(made, 1).last,
      "configuration, no-op, agreement and version")
  end)

  it("members of three builds use their common protocol", function ()
    local made = cluster { NEWER, OWN, { 4, 1, harness.FEATURES } }
    harness.leader(made, 3)
    local client = harness.client(made, harness.leader(made, 3), 77)
    client:propose "one"
    made:settle()
    assert.same({ 0, 0, 0 }, agreed(made))
    local function spoken(id)
      local list = {}
      for i, member in ipairs(page(made, id).members) do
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
      local made = cluster { OWN, OWN, { 3, 2, harness.FEATURES } }
      assert.matches('replica.refused peer=3 code=unsupported why="expected a '
        .. "protocol from 1 to 1, got 2 to 3", made:traces(), 1, true)
      assert.is_true(harness.leader(made, 3) ~= 3)
    end)

  it("a feature is off until all announced it, and then on everywhere, at one"
    .. " index", function ()
      local made = cluster { NEWER, NEWER, OWN }
      assert.same({ 0, 0, 0 }, agreed(made))
      local before = page(made, 1).last
      made:run(5e6)
      assert.equal(before, page(made, 1).last, "nothing is proposed")
      start(made, 3, NEWER)
      made:run(5e6)
      assert.same({ NEW, NEW, NEW }, agreed(made))
    end)

  it("an absent member counts as one of 2.0", function ()
    local made = cluster { OWN, OWN }
    start(made, 1, NEWER)
    start(made, 2, NEWER)
    made:run(5e6)
    assert.same({ 0, 0, false }, agreed(made))
    assert.equal(9, semantics(made))
    start(made, 3, NEWER)
    made:run(5e6)
    assert.same({ NEW, NEW, NEW }, agreed(made))
  end)

  it("an absent member does not delay the features of 1.10", function ()
    local made = old_log.begin(old_log.ALL)
    harness.fill(made, 1, 1)
    harness.client(made, 1):order("set_members",
      { { voters = { 1 }, learners = { { 2, "host:2" } } } })
    assert.equal(2, #page(made, 1).members)
    start(made, 1, NEWER)
    made:run(3e6)
    assert.equal(AGREED_IN_1_10, page(made, 1).features_agreed)
  end)

  it("an enabled feature survives restarts and excludes builds without it",
    function ()
      local made = cluster { NEWER, NEWER, NEWER }
      assert.same({ NEW, NEW, NEW }, agreed(made))
      made:crash(2)
      made:start(2)
      made:run(3e6)
      assert.same({ NEW, NEW, NEW }, agreed(made))
      made:traces()
      start(made, 3, OWN)
      made:run(3e6)
      local state, code = made:state(3)
      assert.same({ "stopped", "unsupported" }, { state, code })
      assert.matches("expected features 128510, that the members have agreed "
        .. "on, got 3ffdf (luaraft " .. core.version .. "),", made:traces(), 1,
        true)
      assert.same({ NEW, NEW, false }, agreed(made))
    end)

  local LACKS = "the members have agreed on features 128510, this version "
    .. "lacks 100000: run a newer one"

  it("a build stops with a reason at an unknown feature in its log", function ()
    local made = probe.cluster { members = 1 }
    assert(made:init())
    start(made, 1, NEWER)
    made:run(3e6)
    assert.equal(harness.AGREED + NEW, page(made, 1).features_agreed)
    start(made, 1, OWN)
    made:run(3e6)
    assert.same({ "stopped", "unsupported", LACKS }, { made:state(1) })
  end)

  it("snapshots store the enabled features", function ()
    local made = probe.cluster { members = 1, traces = true,
      limits = { snapshot_bytes = 1000, retained_entries = 2,
        segment_bytes = 4096, batch_bytes = 1024 } }
    assert(made:init())
    start(made, 1, NEWER)
    made:run(2e6)
    harness.fill(made, 1, 80)
    assert.is_true(page(made, 1).log_base > 5)
    made:crash(1)
    made:start(1)
    made:run(2e6)
    assert.equal(harness.AGREED + NEW, page(made, 1).features_agreed)
    start(made, 1, OWN)
    made:run(2e6)
    assert.same({ "stopped", "unsupported", LACKS }, { made:state(1) })
  end)
end)

describe("replica: --hold-features", function ()
  local function restart(made, id, build, holds)
    made:hold_features(id, holds)
    start(made, id, build)
    made:run(5e6)
  end

  local function updated(holder)
    local made = cluster { OWN, OWN, OWN }
    for id = 1, 3 do
      restart(made, id, NEWER, id == holder)
    end
    return made
  end

  it("on any one member keeps the way back open", function ()
    for holder = 1, 3 do
      local made = updated(holder)
      assert.same({ 0, 0, 0 }, agreed(made))
      for id = 1, 3 do
        assert.equal(holder, page(made, id).features_held_by)
      end
      for id = 1, 3 do
        restart(made, id, OWN, false)
      end
      assert.same({ 0, 0, 0 }, agreed(made))
    end
  end)

  it("holds while that member is down, and ends without it", function ()
    local made = updated(3)
    made:kill(3)
    restart(made, 1, NEWER, false)
    assert.same({ 0, 0, false }, agreed(made))
    made:start(3)
    restart(made, 3, NEWER, false)
    assert.same({ NEW, NEW, NEW }, agreed(made))
    assert.is_nil(page(made, 1).features_held_by)
  end)

  it("holds no feature of 1.10, and no semantics of 2.0", function ()
    local made = old_log.begin(old_log.ALL)
    harness.fill(made, 1, 1)
    made:set_source(1, "one")
    restart(made, 1, NEWER, true)
    assert.equal(AGREED_IN_1_10, page(made, 1).features_agreed)
    assert.same({ 1, 9 }, { page(made, 1).machine_version, semantics(made) })
  end)

  it("is refused by a member of a new cluster", function ()
    local made = cluster {}
    restart(made, 1, OWN, true)
    assert.same({ "refused", "invalid", "a new cluster has no earlier release "
      .. "to go back to: start without --hold-features" }, { made:state(1) })
    restart(made, 1, OWN, false)
    assert.equal("up", (made:state(1)))
  end)

  it("is allowed for a member that joins", function ()
    local made = old_log.begin(0)
    made:hold_features(2, true)
    old_log.update(made)
    assert.equal(2, page(made, 1).features_held_by)
  end)

  it("is allowed for a cluster that was restored", function ()
    local made = cluster { OWN, OWN, OWN }
    harness.fill(made, harness.leader(made, 3), 1)
    made:run(1e6)
    for id = 1, 3 do
      made:crash(id)
    end
    assert.equal("ok", probe.recover(made, 1, {}).status)
    restart(made, 1, NEWER, true)
    assert.same({ 0, false, false }, agreed(made))
  end)
end)
