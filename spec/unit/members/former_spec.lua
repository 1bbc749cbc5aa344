-- SPDX-License-Identifier: MIT
--
-- Tests a member that has met more peers than its tables hold.

local harness = require "spec.support.harness"
local members_harness = require "spec.support.members_harness"
local probe = require "raft.probe"

describe("replica: the table of peers", function ()
  local cluster

  before_each(function ()
    cluster = members_harness.new(1, 1)
  end)

  local function status()
    return harness.client(cluster, 1):ask("status", {}).result
  end

  -- Returns the error code, if the greeting is refused.
  local function greet(id, incarnation)
    local own = status()
    local _, _, code = cluster:hear(1, probe.greeting_encode { role = "member",
      protocol = 1, features = own.features, group = 0, machine_hash = 0,
      vm = "C", bulk = false, member = id, incarnation = incarnation,
      cluster = own.cluster })
    cluster:settle()
    return code
  end

  local function restart()
    cluster:crash(1, 0)
    cluster:start(1)
    cluster:run(3e6)
  end

  it("forgets former members, and no others", function ()
    for id = 3, 60 do
      assert(members_harness.set(cluster, harness.client(cluster, 1, 100), {
        voters = { 1 }, learners = members_harness.members({ 2, id }, 1),
      }).result)
      assert.is_nil(greet(2, 7))
      assert.is_nil(greet(id, 7))
    end
    restart()
    assert.equal(3, status().known_peers) -- those of two configurations
    assert.equal("wiped", greet(2, 8))
    assert.equal("wiped", greet(60, 8))
    assert.equal("removed", greet(3, 8))
  end)

  it("forgets them in a small cluster too", function ()
    for id = 2, 5 do
      assert(members_harness.set(cluster, harness.client(cluster, 1, 100), {
        voters = { 1 }, learners = members_harness.members({ id }, 1),
      }).result)
      assert.is_nil(greet(id, 7))
    end
    restart()
    assert.equal(2, status().known_peers)
  end)

  it("leaves former members out of new segments", function ()
    cluster = members_harness.new(1, 1,
      { segment_bytes = 8192, batch_bytes = 1024 })
    for id = 2, 18 do
      assert(members_harness.set(cluster, harness.client(cluster, 1, 100), {
        voters = { 1 }, learners = members_harness.members({ id }, 1),
      }).result)
      assert.is_nil(greet(id, id * 0x01010101))
    end
    harness.fill(cluster, 1, 20, ("x"):rep(500))
    harness.fill(cluster, 1, 1, "newest")
    local newest
    for name in cluster:files(1):gmatch "log%-%d+" do
      newest = cluster:read(1, name):match "^.*newest" or newest
    end
    assert.truthy(newest:find "\17\17\17\17") -- of the last but one change
    assert.falsy(newest:find "\3\3\3\3")
  end)

  it("forgets joiners whose ids were passed over", function ()
    for id = 2, 30 do
      greet(id, 7)
    end
    assert(members_harness.set(cluster, harness.client(cluster, 1, 100), {
      voters = { 1 }, learners = members_harness.members({ 30 }, 1),
    }).result)
    assert.equal(1, status().known_peers)
  end)

  it("is a trouble if joiners fill it that nobody adds", function ()
    for id = 2, 50 do
      greet(id, 7)
    end
    assert.equal("this member knows 45 peers, and ignores any beyond 45",
      status().troubles[1].text)
    restart()
    assert.same({}, status().troubles)
  end)
end)
