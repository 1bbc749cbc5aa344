-- SPDX-License-Identifier: MIT
--
-- An interrupted snapshot transfer resumes with the missing blocks.

local harness = require "spec.support.harness"

local BLOCKS = 20

describe("replica: an interrupted snapshot transfer", function ()
  local cluster, leader, away

  before_each(function ()
    cluster = harness.new { members = 3, hash_interval = 4, limits = {
      snapshot_bytes = 2 ^ 30, retained_entries = 2, segment_bytes = 4096,
      batch_bytes = 1024, snapshot_window = 2, snapshot_rate = 2 ^ 21 } }
    leader = harness.leader(cluster, 3)
    away = leader % 3 + 1
    harness.cut_off(cluster, away, true)
    local client = harness.client(cluster, leader)
    for i = 1, 80 do
      client:apply(("x"):rep(16000) .. i)
    end
    cluster:snapshot(leader)
    cluster:run(3e6)
    harness.cut_off(cluster, away, false)
  end)

  local function run_until(blocks)
    for _ = 1, 10000 do
      cluster:run(1000)
      if cluster:status(leader).blocks_sent >= blocks then
        return
      end
    end
    error "it is not sent"
  end

  it("resumes where it stopped", function ()
    run_until(12)
    harness.cut_off(cluster, away, true)
    cluster:run(2e6)
    harness.cut_off(cluster, away, false)
    cluster:run(9e6)
    assert.equal(cluster:status(leader).snapshot, cluster:status(away).base)
    assert.same(harness.applied(cluster, leader),
      harness.applied(cluster, away))
    local sent = cluster:status(leader).blocks_sent
    assert.is_true(sent >= BLOCKS and sent <= BLOCKS + 6, sent)
  end)
end)
