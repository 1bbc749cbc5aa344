-- SPDX-License-Identifier: MIT
--
-- One member has a full disk and another is down. These specs test which
-- operations still work, and the errors of those that do not.

local harness = require "spec.support.harness"

local LIMITS = { segment_bytes = 8192, batch_bytes = 2048,
  entry_bytes = 1500 }
local BIG = ("x"):rep(900)

-- Creates three members, one of which cannot write its pending entries.
-- @return the cluster, the leader, the follower with the full disk, and the
--   follower that has all entries
local function stuck()
  local cluster = harness.new { members = 3, traces = true, limits = LIMITS }
  local leader = harness.leader(cluster, 3)
  local full, third = leader % 3 + 1, (leader + 1) % 3 + 1
  local client = harness.client(cluster, leader)
  for _ = 1, 4 do
    client:apply(BIG)
  end
  cluster:run(1e5)
  cluster:hold_disk(full, true)
  cluster:set_capacity(full, 20000)
  for _ = 1, 24 do
    client:propose(BIG)
    cluster:settle()
  end
  cluster:hold_disk(full, false)
  cluster:settle()
  assert.is_true(cluster:status(full).last > cluster:status(full).stable)
  assert.equal(cluster:status(leader).last, cluster:status(third).stable)
  return cluster, leader, full, third
end

describe("replica: on a full disk", function ()
  it("a vote overtakes entries that do not fit", function ()
    local cluster, leader, full, third = stuck()
    local term, stable = cluster:status(full).term, cluster:status(full).stable
    cluster:crash(leader)
    cluster:run(3e6)
    assert.equal("leader", cluster:status(third).role)
    assert.is_true(cluster:status(third).term > term)
    assert.same({ cluster:status(third).term, third, stable },
      { cluster:status(full).term, cluster:status(full).vote,
        cluster:status(full).stable })
    cluster:crash(full) -- the vote must survive a crash
    cluster:start(full)
    cluster:run(1e4)
    assert.same({ cluster:status(third).term, third },
      { cluster:status(full).term, cluster:status(full).vote })
  end)

  it("a write is refused with the reason if another member is down",
    function ()
      local cluster, leader, full, third = stuck()
      cluster:crash(leader)
      cluster:run(3e6)
      local last = cluster:status(third).last
      local client = harness.client(cluster, third, 9)
      local answer = client:apply "small"
      assert.same({ "disk_full", ("no majority can write an entry: disk "
        .. "full on member %d; member %d does not respond"):format(full,
          leader) }, { answer.code, answer.message })
      assert.equal("disk_full",
        client:ask("open_session", {}).code)
      assert.equal(last, cluster:status(third).last)
      cluster:start(leader)
      cluster:run(3e6)
      assert.is_number(harness.client(cluster, harness.leader(cluster, 3), 10)
        :apply("small").result)
    end)

  it("a full leader does not blame the majority", function ()
    local cluster = harness.new { members = 3, limits = LIMITS }
    local leader = harness.leader(cluster, 3)
    local client = harness.client(cluster, leader)
    client:apply(BIG)
    cluster:set_capacity(leader, 1)
    for _ = 1, 24 do
      client:propose(BIG)
      cluster:settle()
    end
    local answer = harness.client(cluster, leader, 9):ask("open_session", {})
    assert.same({ "disk_full",
      "the leader cannot write an entry: disk full on member " .. leader },
      { answer.code, answer.message })
  end)

  it("normal operation resumes when there is space", function ()
    local cluster, leader, full, third = stuck()
    cluster:crash(leader)
    cluster:run(3e6)
    cluster:set_capacity(full, 0)
    cluster:run(3e6)
    assert.is_number(harness.client(cluster, third, 9):apply("small").result)
    cluster:run(1e6)
    assert.equal(cluster:status(third).commit, cluster:status(full).stable)
  end)
end)
