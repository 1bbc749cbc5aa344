-- SPDX-License-Identifier: MIT
--
-- Stale queries keep coming while a follower installs a snapshot.

local harness = require "spec.support.harness"

describe("replica: a follower that installs a snapshot", function ()
  it("neither waits for a lull nor shows half a state", function ()
    local made = harness.new { members = 3, limits = { retained_entries = 2,
      snapshot_bytes = 2 ^ 30, segment_bytes = 4096, batch_bytes = 1024 } }
    local leader = harness.leader(made, 3)
    local away = leader % 3 + 1
    harness.cut_off(made, away, true)
    harness.fill(made, leader, 20, ("x"):rep(16000))
    made:snapshot(leader)
    made:run(3e6)
    made:hold_machine(away, true)
    harness.cut_off(made, away, false)
    local client, seen = harness.client(made, away, 7), {}
    for _ = 1, 200 do -- the machine always has a further query
      client:send("query", { "q", "stale" })
      client:send("query", { "q", "stale" })
      made:run(10000)
      made:step_machine(away)
      for _, answer in ipairs(harness.answers(made)) do
        seen[answer.code or answer.result] = true
      end
    end
    assert.same({ [0] = true, [20] = true }, seen)
  end)
end)
