-- SPDX-License-Identifier: MIT
--
-- Members that replay without a leader, under faults. These profiles have older
-- settings, because newer ones would change their recorded runs.

local helper = require "spec.support.helper"
local sim = require "raft.sim"

describe("sim: members that replay without a leader #long #all", function ()
  for _, name in ipairs { "crashes", "set_backs", "upgrades", "interims",
                          "members", "rots", "format_switch", "birth" } do
    it("pass the profile " .. name, function ()
      for seed in helper.seeds(helper.full and 200 or 3) do
        local options = sim.mix(sim.profiles[name], { seed = seed,
          settings = 3 })
        assert.is_nil(sim.run(options).violation, seed)
      end
    end)
  end

  it("pass a run with an older disk that has a snapshot", function ()
    local result = sim.run(sim.mix(sim.profiles.resumes, { seed = 6 }))
    assert.is_nil(result.violation)
    assert.is_true(result.set_backs > 0)
  end)
end)
