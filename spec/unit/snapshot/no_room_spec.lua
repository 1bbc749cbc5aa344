-- SPDX-License-Identifier: MIT
--
-- A follower has no room for the snapshot that it needs.

local harness = require "spec.support.harness"

local SECOND, BLOCK = 1e6, 65536

describe("replica: a snapshot that does not fit", function ()
  local cluster, leader, away

  before_each(function ()
    cluster = harness.new { members = 3, limits = { retained_entries = 2,
      snapshot_bytes = 2 ^ 30, segment_bytes = 4096, batch_bytes = 1024 } }
    leader = harness.leader(cluster, 3)
    away = leader % 3 + 1
    harness.cut_off(cluster, away, true)
    harness.fill(cluster, leader, 250, ("x"):rep(16000))
    cluster:snapshot(leader)
    cluster:run(3 * SECOND)
    cluster:set_capacity(away, 30 * BLOCK)
    harness.cut_off(cluster, away, false)
  end)

  it("is followed by a pause, and arrives once there is room", function ()
    cluster:run(0.1 * SECOND)
    local sent = cluster:status(leader).blocks_sent
    assert.is_true(sent >= 25, sent)
    cluster:run(0.6 * SECOND)
    assert.equal(sent, cluster:status(leader).blocks_sent)
    cluster:run(5 * SECOND)
    assert.is_true(cluster:status(leader).blocks_sent > sent)
    cluster:set_capacity(away, 0)
    cluster:run(2 * SECOND)
    assert.equal(cluster:status(leader).applied, cluster:status(away).applied)
  end)

  it("is also followed by it if the leader reads the next block", function ()
    cluster:hold_disk(leader, true)
    cluster:hold_disk(away, true)
    local function run_slowly(ms)
      for _ = 1, ms do
        cluster:run(1000) -- the leader begins to read
        cluster:finish_disk(away)
        cluster:settle()
        cluster:finish_disk(leader)
      end
      return cluster:status(leader).blocks_sent
    end
    local sent = run_slowly(150)
    assert.is_true(sent >= 25, sent)
    assert.equal(sent, run_slowly(550))
  end)
end)
