-- SPDX-License-Identifier: MIT
--
-- Tests how tables of simulator options are merged.

local sim = require "raft.sim"

describe("sim.mix", function ()
  it("skips arguments that are nil", function ()
    assert.same({ seed = 7 }, sim.mix(nil, { seed = 7 }))
    assert.same({ seed = 7, members = 5 },
      sim.mix({ seed = 1, members = 5 }, nil, { seed = 7 }, nil))
  end)
end)
