-- SPDX-License-Identifier: MIT
--
-- Two members of a new cluster stop while version 1 of the machine is being
-- logged, amid snapshots. This schedule is shrunk from the profile "birth".

local core = require "raft.core"
local sim = require "raft.sim"

local STORY = { members = 3, seed = 1,
  sim_options = { clients = 0, duration = "1s", editions = 1, settings = 2,
    election_timeout = "60ms", election_spread = "50ms", redial_us = "10ms",
    limits = { retained_entries = 0, snapshot_bytes = 48 } },
  schedule = {
    { at = "0s", "partition", { 1 }, { 2, 3 } },
    { at = "58ms", "invoke", 1, "write", { "set", "k2", 3 } },
    { at = "61ms", "join", { 1 }, { 2, 3 } },
    { at = "91ms", "kill", 3 },
    { at = "91ms", "fail", 2, "machine", 1 },
    { at = "150ms", "start", 3 },
    { at = "150ms", "start", 2 },
  } }

describe("sim: a member whose version 1 was lost", function()
  it("applies commands as the others do", function()
    assert.is_nil(sim.replay(STORY).violation)
    if core.bugs[1] then
      assert.equal("state_machine_safety",
        sim.replay(STORY, { bug = "lost_first_version_kept" }).violation.name)
    end
  end)
end)
