-- SPDX-License-Identifier: MIT
--
-- A replay from a leader's snapshot is unchecked, like one after a restart.

local harness = require "spec.support.harness"
local probe = require "raft.probe"

describe("replica: a replay after an install", function ()
  it("puts a requested snapshot off until the check", function ()
    local cluster = probe.cluster { members = 3, limits = { apply_entries = 1,
      retained_entries = 1, segment_bytes = 4096 } }
    assert(cluster:init())
    for id = 1, 3 do
      cluster:set_source(id, "one")
      cluster:start(id)
    end
    cluster:run(3e6)
    local leader = harness.leader(cluster, 3)
    local broken = leader % 3 + 1
    local function page()
      return harness.client(cluster, broken):ask("status", {}).result
    end
    harness.fill(cluster, leader, 100)
    cluster:run(1e6)
    assert(cluster:snapshot(leader) and cluster:snapshot(broken))
    harness.fill(cluster, leader, 10)
    cluster:run(3e6)
    local old, last = page().snapshot_index, page().applied
    cluster:kill(broken)
    assert(cluster:flip(broken, ("snapshot-%016d"):format(old), 520))
    harness.start_held(cluster, broken)
    for _ = 1, 100 do
      if page().applied <= old then
        cluster:step_machine(broken)
        cluster:run(1e5)
      end
    end
    assert.equal(1, page().snapshots_installed)
    assert(cluster:snapshot(broken))
    cluster:hold_machine(broken, false)
    cluster:run(3e6)
    assert.equal(last, page().snapshot_index)
  end)
end)
