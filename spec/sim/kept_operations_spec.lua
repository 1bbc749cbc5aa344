-- SPDX-License-Identifier: MIT
--
-- The simulator keeps only the latest client operations. Tests that
-- cluster:operations() is still correct after older ones have been dropped.

local sim = require "raft.sim"

describe("sim: kept operations", function ()
  it("do not inherit the answer of an earlier operation", function ()
    local cluster = sim.new { seed = 1, members = 3, keep_traces = 8 }
    finally(function () cluster:close() end)
    cluster:begin()
    local unanswered = 0
    for _ = 1, 400 do
      cluster:run_for(5000)
      for _, operation in ipairs(cluster:operations()) do
        if operation.to then
          assert.is_true(operation.to >= operation.from)
        elseif operation.number > 16 then
          unanswered = unanswered + 1
        end
      end
    end
    assert.is_true(unanswered > 0)
  end)
end)
