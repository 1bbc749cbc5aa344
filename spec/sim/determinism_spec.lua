-- SPDX-License-Identifier: MIT
--
-- A run depends only on its options and on the calls made to the simulator.
-- recorded_spec.lua checks that all builds produce the same runs.

local helper = require "spec.support.helper"
local profile_names = require "raft.internal.harness.sim.profile_names"
local sim = require "raft.sim"

local USUAL_US = 10 * 1000 * 1000 -- the default of duration_us

local function run(name, seed, more)
  return sim.run(sim.mix(sim.profiles[name], { seed = seed }, more))
end

describe("sim: determinism #long", function ()
  for _, name in ipairs(profile_names) do
    it(("gives one hash for a seed of %s, run twice"):format(name),
    function ()
      local more = {}
      if not helper.full then -- a third includes the wrap of each clock
        local whole_us = sim.profiles[name].duration_us or USUAL_US
        more.duration_us = math.floor(whole_us / 3)
      end
      for seed in helper.seeds(helper.full and 20 or 1) do
        local one, two = run(name, seed, more), run(name, seed, more)
        assert.same(one, two)
      end
    end)
  end

  it("gives another hash for another seed", function ()
    local seen = {}
    for seed = 1, 20 do
      local hash = run("quiet", seed, { duration_us = 1000000 }).trace_hash
      assert.is_nil(seen[hash])
      seen[hash] = true
    end
  end)

  it("does not depend on whether the run is observed", function ()
    local watched = run("everything", 3, { keep_traces = 1000 })
    assert.equal(run("everything", 3).trace_hash, watched.trace_hash)
  end)

  it("does not depend on the step size", function ()
    local function step_by(length)
      local cluster = sim.new(sim.mix(sim.profiles.crashes, { seed = 4 }))
      cluster:begin()
      for _ = 1, 4000000 / length do
        cluster:run_for(length)
      end
      local result = cluster:result()
      cluster:close()
      return result
    end
    assert.same(step_by(4000000), step_by(1000))
  end)
end)
