-- SPDX-License-Identifier: MIT
--
-- A follower has no room for the snapshot that it needs.

local harness = require "spec.support.harness"

local SECOND, BLOCK = 1e6, 65536

describe("replica: a snapshot that does not fit", function ()
  local made, leader, away

  before_each(function ()
    made = harness.new { members = 3, limits = { retained_entries = 2,
      snapshot_bytes = 2 ^ 30, segment_bytes = 4096, batch_bytes = 1024 } }
    leader = harness.leader(made, 3)
    away = leader % 3 + 1
    harness.cut_off(made, away, true)
    harness.fill(made, leader, 250, ("x"):rep(16000))
    made:snapshot(leader)
    made:run(3 * SECOND)
    made:set_capacity(away, 30 * BLOCK)
    harness.cut_off(made, away, false)
  end)

  it("is followed by a pause, and arrives once there is room", function ()
    made:run(0.1 * SECOND)
    local sent = made:status(leader).blocks_sent
    assert.is_true(sent >= 25, sent)
    made:run(0.6 * SECOND)
    assert.equal(sent, made:status(leader).blocks_sent)
    made:run(5 * SECOND)
    assert.is_true(made:status(leader).blocks_sent > sent)
    made:set_capacity(away, 0)
    made:run(2 * SECOND)
    assert.equal(made:status(leader).applied, made:status(away).applied)
  end)

  it("is also followed by it if the leader reads the next block", function ()
    made:hold_disk(leader, true)
    made:hold_disk(away, true)
    local function run_slowly(ms)
      for _ = 1, ms do
        made:run(1000) -- the leader begins to read
        made:finish_disk(away)
        made:settle()
        made:finish_disk(leader)
      end
      return made:status(leader).blocks_sent
    end
    local sent = run_slowly(150)
    assert.is_true(sent >= 25, sent)
    assert.equal(sent, run_slowly(550))
  end)
end)
