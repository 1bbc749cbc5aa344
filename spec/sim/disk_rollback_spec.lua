-- SPDX-License-Identifier: MIT
--
-- A member starts from an older copy of its directory, and the only peer that
-- can tell it so answers last. Random runs rarely get there, because a leader
-- usually knows how far its followers' logs have advanced.

local core = require "raft.core"
local sim = require "raft.sim"

local COPY, WITNESS, STRANGER = 1, 2, 3

local STORY = {
  { at = "0s", "partition", { COPY }, { STRANGER } },
  { at = "2s", "invoke", 1, "write", { "set", "x", 1 } },
  { at = "4s", "crash", COPY },
  { at = "4s", "set_back", COPY, 0 },
  -- This leader has never heard from the member, so it misses nothing.
  { at = "6s", "transfer", 0, STRANGER },
  { at = "7s", "heal" },
  { at = "7s", "slow_link", WITNESS, COPY, 400000 },
  { at = "7s", "start", COPY },
}

local function each_run(bug, check)
  for seed = 1, 10 do
    check(sim.replay({ members = 3, seed = seed, schedule = STORY,
      sim_options = { duration = "9s", clients = 0 } }, { bug = bug }))
  end
end

describe("a member that starts from an older copy", function()
  it("ignores the leader until the witness has answered, and stops", function()
    each_run(nil, function(result)
      assert.is_nil(result.violation)
      assert.equal(1, result.set_backs_refused)
    end)
  end)

  if core.bugs[1] then -- only the build of scripts/bugs has bugs
    it("follows that leader with position_not_awaited #bugs", function()
      each_run("position_not_awaited", function(result)
        assert.matches("member 1 takes part, although others know more",
          result.violation and result.violation.text or "ok")
      end)
    end)
  end
end)
