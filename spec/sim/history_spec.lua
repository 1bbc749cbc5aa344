-- SPDX-License-Identifier: MIT
--
-- Members that keep a third snapshot and its log, under faults. These profiles
-- lack that option, because recorded runs depend on each removal of a file.

local helper = require "spec.support.helper"
local sim = require "raft.sim"

describe("sim: members that keep their history #long", function ()
  for _, name in ipairs { "interims", "upgrades", "full_disks", "rots" } do
    it("pass the profile " .. name, function ()
      for seed in helper.seeds(helper.full and 200 or 3) do
        local options = sim.mix(sim.profiles[name], { seed = seed,
          keeps_history = 1 })
        assert.is_nil(sim.run(options).violation, seed)
      end
    end)
  end
end)
