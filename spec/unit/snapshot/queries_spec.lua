-- SPDX-License-Identifier: MIT
--
-- Stale queries keep coming while a follower installs a snapshot.

local harness = require "spec.support.harness"

describe("replica: a follower that installs a snapshot", function ()
  it("neither waits for a lull nor shows half a state", function ()
    local cluster = harness.new { members = 3, limits = { retained_entries = 2,
      snapshot_bytes = 2 ^ 30, segment_bytes = 4096, batch_bytes = 1024 } }
    local leader = harness.leader(cluster, 3)
    local away = leader % 3 + 1
    harness.cut_off(cluster, away, true)
    harness.fill(cluster, leader, 20, ("x"):rep(16000))
    cluster:snapshot(leader)
    cluster:run(3e6)
    cluster:hold_machine(away, true)
    harness.cut_off(cluster, away, false)
    local client, seen = harness.client(cluster, away, 7), {}
    for _ = 1, 200 do -- the machine always has a further query
      client:send("query", { "q", "stale" })
      client:send("query", { "q", "stale" })
      cluster:run(10000)
      cluster:step_machine(away)
      for _, answer in ipairs(harness.answers(cluster)) do
        seen[answer.code or answer.result] = true
      end
    end
    assert.same({ [0] = true, [20] = true }, seen)
  end)
end)
