-- SPDX-License-Identifier: MIT
--
-- A replay from a leader's snapshot is unchecked, like one after a restart.

local harness = require "spec.support.harness"
local probe = require "raft.probe"

describe("replica: a replay after an install", function ()
  it("puts a requested snapshot off until the check", function ()
    local made = probe.cluster { members = 3, limits = { apply_entries = 1,
      retained_entries = 1, segment_bytes = 4096 } }
    assert(made:init())
    for id = 1, 3 do
      made:set_source(id, "one")
      made:start(id)
    end
    made:run(3e6)
    local leader = harness.leader(made, 3)
    local broken = leader % 3 + 1
    local function page()
      return harness.client(made, broken):ask("status", {}).result
    end
    harness.fill(made, leader, 100)
    made:run(1e6)
    assert(made:snapshot(leader) and made:snapshot(broken))
    harness.fill(made, leader, 10)
    made:run(3e6)
    local old, last = page().snapshot_index, page().applied
    made:kill(broken)
    assert(made:flip(broken, ("snapshot-%016d"):format(old), 520))
    harness.start_held(made, broken)
    for _ = 1, 100 do
      if page().applied <= old then
        made:step_machine(broken)
        made:run(1e5)
      end
    end
    assert.equal(1, page().snapshots_installed)
    assert(made:snapshot(broken))
    made:hold_machine(broken, false)
    made:run(3e6)
    assert.equal(last, page().snapshot_index)
  end)
end)
