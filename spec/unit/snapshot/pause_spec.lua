-- SPDX-License-Identifier: MIT
--
-- A machine may have to pause while it copies its state for a snapshot. A
-- leader warns of a pause beyond the limit snapshot_pause.

local harness = require "spec.support.harness"

local MS = 1000

describe("replica: a snapshot that pauses the machines", function ()
  -- Lets three members take a snapshot. Returns the warnings.
  local function warnings(pause_us, limit_us)
    local cluster = harness.new { members = 3, traces = true, limits = {
      snapshot_bytes = 7800, snapshot_pause_us = limit_us } }
    local leader, found = harness.leader(cluster, 3), {}
    for id = 1, 3 do
      cluster:set_copy_us(id, pause_us)
    end
    for _ = 1, 10 do
      assert.is_nil(harness.client(cluster, leader):apply(("x"):rep(900)).code)
      cluster:run(60 * MS)
    end
    assert.equal(leader, harness.leader(cluster, 3))
    for id = 1, 3 do
      assert.equal(1, cluster:status(id).snapshots_taken)
    end
    for line in cluster:traces():gmatch "commands waited[^\n]*" do
      found[#found + 1] = line
    end
    return found
  end

  it("makes only the leader warn, which names the remedies", function ()
    local found = warnings(200 * MS)
    assert.equal(1, #found)
    assert.matches("waited 200 ms.*compact maps.*yields pieces", found[1])
  end)

  it("causes no warning within the limit snapshot_pause", function ()
    assert.same({}, warnings(20 * MS))
    assert.same({}, warnings(200 * MS, 200 * MS))
  end)
end)
