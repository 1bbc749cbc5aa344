-- SPDX-License-Identifier: MIT
--
-- Tests the membership nemesis in the simulator, under client load. It demotes
-- and promotes voters, and replaces members with spares.

local helper = require("spec.support.helper")
local raft = require("raft")

local nemesis, workload = raft.nemesis, raft.workload

local SEEDS = helper.full and 100 or 4

-- Runs the nemesis 'one' with several seeds. Returns how many configurations
-- the leaders proposed in all runs together.
local function attack(one, nodes, spares, accept)
  local sum = 0
  for seed in helper.seeds(SEEDS) do
    local result = raft.scenario({
      members = nodes, machine = "raft.kv", duration = "8s",
      sim_options = { spares = spares }, workload = workload.append {},
      nemesis = one, accept = accept,
    }):run { seed = seed }
    assert.is_true(result.ok, ("seed %d: %s"):format(seed,
      result.violation and result.violation.text or tostring(result.unknown)))
    sum = sum + result.configurations
  end
  return sum
end

describe("chaos: membership", function ()
  it("demotes and promotes voters #slow", function ()
    local sum = attack(nemesis.membership {}, 3, 0)
    -- A run has up to seven faults, and each appends two configurations.
    assert.is_true(sum >= 8 * SEEDS, sum)
  end)

  it("replaces members for good, while there are spares", function ()
    local gone = 0
    local result = raft.scenario({
      members = 3, sim_options = { spares = 2 },
      run = function (cluster)
        cluster:await_leader()
        nemesis.membership({ kind = "replace" }):run(cluster, nil, 6)
        cluster:settle()
        for _, id in ipairs(cluster:members()) do
          gone = gone + (cluster:status(id).code == "removed" and 1 or 0)
        end
      end,
    }):run { seed = 1 }
    assert.is_true(result.ok)
    assert.equal(2, gone)
  end)

  it("passes together with all other faults #slow", function ()
    local sum = attack(nemesis.all {
      nemesis.everything { without = { "wipe", "disk" } },
      nemesis.membership { every = { "200ms", "2s" } },
      nemesis.membership { kind = "replace", every = "3s" },
    }, 5, 2, { "idle_fault" }) -- other faults can hold every target
    assert.is_true(sum >= 2 * SEEDS, sum)
  end)
end)
