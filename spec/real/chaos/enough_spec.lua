-- SPDX-License-Identifier: MIT
--
-- Tests the helper that ends a chaos run when it has its evidence.

local Runs = require "spec.real.chaos_runs"
local enough = require "spec.real.enough"
local raft = require "raft"

describe("a run that waits for evidence #once", function ()
  it("outlasts a duration in which nothing happens", function ()
    local runs = Runs.new()
    finally(function () runs:close() end)
    local result = enough.run({ faults = { pause = 2 }, calls = 100 },
      raft.scenario { members = 1, duration = "1ms", concurrency = 1,
        workload = raft.workload.register { pause = "1ms" },
        nemesis = raft.nemesis.pause { every = "30ms", lasts = "1ms" },
      }, { dir = runs.dir })
    assert.is_true(result.ok, tostring(result))
    assert.is_true(#result.history.operations >= 100)
    assert.is_true(result.nemeses[1].count >= 2)
  end)
end)
