-- SPDX-License-Identifier: MIT
--
-- The simulator's checks must not influence the run that they check.

local sim = require "raft.sim"

describe("sim: checks", function ()
  it("leave no trace: a run without them is the same run", function ()
    for _, name in ipairs { "quiet", "messages", "crashes", "contested_five",
        "tight", "disks" } do
      for seed = 1, 3 do
        local options = sim.mix(sim.profiles[name], { seed = seed,
          settle_us = 0, duration_us = 3000000, losses_max = 0,
          inspect_disk = 200000 })
        local seen = sim.run(options)
        local unseen = sim.run(sim.mix(options, { checks = 0 }))
        assert(seen.ok, seen.violation and seen.violation.text)
        assert.equal(seen.trace_hash, unseen.trace_hash, name)
        assert.is_true(seen.claims > 0)
        assert.equal(0, unseen.claims + unseen.inspections)
      end
    end
  end)

  it("are off only where a run says so", function ()
    local options = { seed = 1, memory_bytes = 1000 }
    assert.equal("memory", sim.run(options).violation.name)
    assert.is_true(sim.run(sim.mix(options, { checks = 0 })).ok)
  end)

  it("do not count a leader without a majority as healthy", function ()
    -- With heal = "bridged", a minority stays partly cut off after the faults
    -- have ended. A leader in that minority reaches only one of four followers,
    -- but may not yet have noticed that it lacks a majority. All logs are
    -- equal, so the cluster looks settled although it is not.
    for seed = 1, 5 do
      local result = sim.run { seed = seed, members = 5, clients = 1,
        operation_us = 100000, duration_us = 1000000, heal = "bridged" }
      assert(result.ok, result.violation and result.violation.text)
    end
  end)
end)
