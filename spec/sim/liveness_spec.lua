-- SPDX-License-Identifier: MIT
--
-- After the faults end, the cluster must elect a leader and serve every client
-- within a time limit. This also holds if only a majority is healed and the
-- other members stay down or partitioned.

local core = require "raft.core"
local helper = require "spec.support.helper"
local sim = require "raft.sim"

local PROFILES = { "partitions", "everything", "contested_five", "disks",
  "reads" }

local function run(name, seed, heal, more)
  return sim.run(sim.mix(sim.profiles[name], { seed = seed, heal = heal },
    more))
end

describe("sim: when a majority is healed, and the rest is #long", function ()
  for at = 2, #core.sim_heals - 2 do -- without "some" and "unfit"
    local heal = core.sim_heals[at]
    it(heal .. ", clients are served", function ()
      local partial = 0
      for _, name in ipairs(PROFILES) do
        for seed in helper.seeds(helper.full and 1000 or 1) do
          local result = run(name, seed, heal)
          assert(result.ok, result.violation
            and ("%s, seed %d: %s"):format(name, seed,
            result.violation.text))
          partial = partial + result.partial_heals
        end
      end
      assert.is_true(partial > 0, "everybody was healed")
    end)
  end

  it("any of these, by the seed", function ()
    local partial, seeds = 0, 20
    for seed in helper.seeds(seeds) do
      partial = partial + run("partitions", seed, "some").partial_heals
    end
    assert.is_true(partial > seeds / 5 and partial < seeds)
  end)

  -- A partitioned old leader with a full disk rejects its clients' writes until
  -- it steps down. These seeds produce that situation.
  it("leading an older term, the check waits for it to step down", function ()
    local seeds = { deaf = { 179, 194 }, mute = { 16, 179 } }
    for heal, some in pairs(seeds) do
      for at = 1, helper.full and 1000 or #some do
        local seed = helper.full and helper.first_seed + at - 1 or some[at]
        local result = run("partitions", seed, heal,
          { disk_full = 30, disk_failure = 0 })
        assert(result.ok, result.violation
          and ("%s, seed %d: %s"):format(heal, seed, result.violation.text))
      end
    end
  end)

  -- With a long check-quorum timeout, a leader whose links go up and down would
  -- never step down, and would serve clients slowly. With such a timeout, the
  -- simulator therefore cuts these links permanently instead.
  it("flapping, it stays disconnected if the quorum check is long", function ()
    for seed in helper.seeds(helper.full and 1000 or 10) do
      local result = run("partitions", seed, "flapping", { lease_us = 1500000,
        lease_reads = 100, check_quorum_us = 4000000 })
      assert(result.ok, result.violation
        and ("seed %d: %s"):format(seed, result.violation.text))
    end
  end)

  it("in an unknown mode, an error is reported", function ()
    assert.has_error(function ()
      sim.run { heal = "sick" }
    end, "option heal: expected " .. table.concat(core.sim_heals, ", ")
      .. ", got sick")
  end)
end)
