-- SPDX-License-Identifier: MIT
--
-- Tests clusters of mixed builds under faults. Some members start as this
-- release. At their first restart they become a later one, with another
-- protocol version and an additional feature.

local helper = require "spec.support.helper"
local sim = require "raft.sim"

local NEW = 32 -- a made-up feature, which 'older' members lack by default
local SECOND = 1000000
local SEEDS = helper.full and 300 or 12

local function holds(cluster, what)
  local result = cluster:result()
  assert.is_nil(result.violation, what .. ": " .. (result.violation
    and result.violation.name .. ": " .. result.violation.text or ""))
end

local function agreed(cluster, members)
  local count = 0
  for id = 1, members do
    local status = cluster:status(id)
    if status.features_agreed % (2 * NEW) >= NEW then
      count = count + 1
    end
  end
  return count
end

describe("sim: mixed builds", function ()
  -- Runs all seeds. older(seed) returns a bit mask of the members and spares
  -- that start as the older build. Returns, for each counter in 'sums', the
  -- number of runs in which that counter was non-zero.
  local function run_seeds(older)
    local sums = { agreements = 0, judged = 0, follower_done = 0 }
    for seed in helper.seeds(SEEDS) do
      local result = sim.run(sim.mix(sim.profiles.members, { seed = seed,
        features = NEW, crash = 12, older = older(seed), reads = 600,
        follower_reads = 300, bounded_reads = 300 }))
      assert.is_nil(result.violation, result.violation and "seed " .. seed
        .. ": " .. result.violation.name .. ": " .. result.violation.text)
      for name, sum in pairs(sums) do
        sums[name] = sum + (result[name] > 0 and 1 or 0)
      end
    end
    return sums
  end

  it("hold under faults while members are exchanged one by one", function ()
    local sums = run_seeds(function (seed) return 2 ^ (seed % 3 + 1) end)
    assert.is_true(sums.agreements * 2 > SEEDS,
      sums.agreements .. " runs have agreed")
    assert.equal(SEEDS, sums.follower_done)
  end)

  it("refuse a new member that lacks an enabled feature until it upgrades",
    function ()
      local spares = 2 ^ 4 + 2 ^ 5 + 2 ^ 6 + 2 ^ 7 + 2 ^ 8 + 2 ^ 9
      local sums = run_seeds(function () return spares end)
      assert.is_true(sums.agreements * 2 > SEEDS,
        sums.agreements .. " runs have agreed")
      assert.is_true(sums.judged > 0)
    end)

  it("enable features as soon as the last older build is gone",
    function ()
      local cluster = sim.new { members = 3, seed = 7, older = 2 ^ 2 }
      cluster:start_all()
      assert(cluster:run_for(5 * SECOND))
      assert.equal(0, agreed(cluster, 3))
      cluster:crash(2)
      cluster:start(2)
      assert(cluster:run_for(3 * SECOND))
      assert.equal(3, agreed(cluster, 3))
      holds(cluster, "three")
    end)
end)
