-- SPDX-License-Identifier: MIT
--
-- The profiles birth, tiny and wide choose their options from the seed.

local sim = require "raft.sim"

local function options_of(name, more)
  return sim.read_options(sim.mix(sim.profiles[name], more), 1)
end

-- Returns the lowest and the highest value of an option or limit in 300 seeds.
local function range(name, option)
  local lowest, highest = math.huge, 0
  for seed = 1, 300 do
    local options = options_of(name, { seed = seed })
    local value = options[option] or options.limits[option]
    if value then
      lowest, highest = math.min(lowest, value), math.max(highest, value)
    end
  end
  return lowest, highest
end

describe("sim: a profile that draws its options", function()
  for _, row in ipairs {
    { "birth", "duration_us", 400000, 2000000 },
    { "birth", "snapshot_bytes", 16, 2048 },
    { "tiny", "sessions", 1, 3 },
    { "wide", "apply_bytes", 16, 512 },
  } do
    it(("%s nears both ends of %s"):format(row[1], row[2]), function()
      local lowest, highest = range(row[1], row[2])
      assert.is_true(lowest >= row[3] and lowest < 1.25 * row[3], lowest)
      assert.is_true(highest <= row[4] and highest > 0.8 * row[4], highest)
    end)
  end

  it("keeps the options that are given", function()
    assert.equal(7, options_of("birth", { members = 7 }).members)
  end)
end)
