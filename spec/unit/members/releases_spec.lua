-- SPDX-License-Identifier: MIT
--
-- Tests how a member treats the peers whose release is older than 2.0.

local core = require "raft.core"
local harness = require "spec.support.harness"
local members = require "spec.support.members_harness"
local probe = require "raft.probe"

local SECOND = 1e6
-- The feature bits that these builds announce.
local OF_1_9, OF_1_10, OF_2_0 = 0x7fdf, 0x1ffdf, 0x3ffdf

local function state(cluster, id)
  return (cluster:state(id))
end

describe("replica: a greeting", function ()
  local cluster, cluster_id

  -- Only member 1 runs.
  local function start(count, features)
    cluster = probe.cluster { members = count, traces = true }
    assert(cluster:init())
    harness.start_as(cluster, 1, features)
    cluster_id = harness.status(cluster, 1).cluster
    cluster:traces()
  end

  -- Returns the code of the refusal, if any. With 'is_answer', member 1 has
  -- opened the connection.
  local function greet(id, features, is_answer, release)
    local _, _, code = cluster:hear(1, probe.greeting_encode { role = "member",
      protocol = 1, features = features, cluster = cluster_id, group = 0,
      member = id, incarnation = 255, machine_hash = 0, vm = "C",
      release = release }, is_answer and id or nil)
    cluster:settle()
    return code
  end

  it("names the release", function ()
    start(3)
    local rpc = probe.rpc_decode(cluster:greeting(1))
    assert.equal(core.version, probe.greeting_decode(rpc.params).release)
  end)

  it("of 2.0 is accepted", function ()
    start(3)
    assert.is_nil(greet(2, OF_2_0))
  end)

  for release, features in pairs { ["1.9"] = OF_1_9, ["1.10"] = OF_1_10 } do
    it("of " .. release .. " is refused, with what to do", function ()
      start(3)
      assert.equal("unsupported", greet(2, features))
      assert.matches('why="expected luaraft 2.0 or newer, got 1.10 or older: '
        .. "update it, of member 2", cluster:traces(), 1, true)
    end)
  end

  it("is refused for each feature of 2.0 that it lacks", function ()
    start(3)
    for bit = 0, 17 do
      if bit ~= 5 then -- which no release has
        assert.equal("unsupported", greet(2, OF_2_0 - 2 ^ bit))
      end
    end
  end)

  it("that lacks a later feature is refused with its release", function ()
    start(3, harness.FEATURES + harness.LATER)
    harness.start_as(cluster, 3, harness.FEATURES + harness.LATER)
    cluster:run(3 * SECOND)
    assert.equal("unsupported", greet(2, OF_2_0, false, "2.0.7"))
    assert.matches("got 3ffdf (luaraft 2.0.7)", cluster:traces(), 1, true)
  end)

  it("stops the member if the older voters leave no majority", function ()
    for count, fatal in pairs { [2] = 1, [3] = 2, [4] = 2, [5] = 3 } do
      start(count)
      for older = 1, fatal do
        assert.equal("up", state(cluster, 1))
        greet(1 + older, older == 1 and OF_1_9 or OF_1_10, true)
      end
      assert.same({ "stopped", "unsupported", "too many voters are older than "
        .. "luaraft 2.0: start this member with its earlier release, and "
        .. "follow the release notes of 2.0 first" }, { cluster:state(1) })
    end
  end)

  it("stops no member on a connection that another has opened", function ()
    start(3)
    greet(2, OF_1_9)
    greet(3, OF_1_9)
    assert.equal("up", state(cluster, 1))
  end)

  it("stops no member that those voters have accepted before", function ()
    start(3)
    cluster:start(2)
    cluster:run(SECOND)
    cluster:kill(2)
    assert.equal("unsupported", greet(2, OF_1_9, true))
    assert.equal("unsupported", greet(3, OF_1_9, true))
    assert.equal("up", state(cluster, 1))
  end)
end)

describe("replica: an older member", function ()
  it("takes no part, and the others serve until it is updated", function ()
    local cluster = harness.new { members = 3 }
    harness.start_as(cluster, 3, OF_1_10)
    cluster:run(3 * SECOND)
    assert.equal(1,
      harness.client(cluster, harness.leader(cluster, 2)):apply "one".result)
    assert.same({}, harness.applied(cluster, 3))
    harness.start_as(cluster, 3)
    cluster:run(3 * SECOND)
    assert.same({ "one" }, harness.applied(cluster, 3))
  end)

  local SPARE = 4
  local cluster, leader, voter

  -- Starts three voters and a spare.
  local function start(option)
    cluster = harness.new { members = 4, voters = 3, [option] = 2 * SECOND }
    leader = harness.leader(cluster, 3)
    voter = leader % 3 + 1
    harness.client(cluster, leader):send("set_self",
      { SPARE, "learner", members.address(SPARE) })
    cluster:run(SECOND)
    cluster:round_trip(SPARE, leader, 100) -- its probes show that it is ready
    cluster:run(3 * SECOND)
    assert.same({ SPARE }, members.configuration(cluster, leader).learners)
  end

  local function roles_later()
    cluster:run(30 * SECOND)
    local sets = members.configuration(cluster, leader)
    return { voters = sets.voters, learners = sets.learners }
  end

  local function without_voter()
    local ids = { 1, 2, 3, SPARE }
    table.remove(ids, voter)
    return ids
  end

  local UNCHANGED = { voters = { 1, 2, 3 }, learners = { SPARE } }

  for _, option in ipairs { "replace_after_us", "swap_after_us" } do
    it("keeps its seat in spite of " .. option, function ()
      start(option)
      harness.start_as(cluster, voter, OF_1_10)
      assert.same(UNCHANGED, roles_later())
    end)

    it("once updated, is subject to " .. option .. " again", function ()
      start(option)
      harness.start_as(cluster, voter, OF_1_10)
      cluster:run(SECOND)
      harness.start_as(cluster, voter)
      cluster:run(SECOND)
      cluster:kill(voter)
      assert.same(without_voter(), roles_later().voters)
    end)

    it("differs from one with a wiped disk under " .. option, function ()
      start(option)
      cluster:wipe(voter)
      assert(cluster:init(voter))
      cluster:start(voter)
      assert.equal("wiped", select(2, cluster:state(voter)))
      assert.same(without_voter(), roles_later().voters)
    end)
  end

  it("is not removed as a dead spare, unlike a silent one", function ()
    start "replace_after_us"
    cluster:kill(SPARE)
    assert.same({}, roles_later().learners)
    start "replace_after_us"
    harness.start_as(cluster, SPARE, OF_1_10)
    assert.same(UNCHANGED, roles_later())
  end)
end)
