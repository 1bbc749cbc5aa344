-- SPDX-License-Identifier: MIT
--
-- Members count equal steps (edge.lua), and the search would see if they did
-- not.

local mistakes = require "spec.services.mistakes"

local function run(seed)
  return dofile("spec/services/atomic/edge.lua"):run { seed = seed,
    keep_traces = 0 }
end

local function finds(path, right, wrong)
  local violation = mistakes.in_machine(path, right, wrong, function()
    return run(1).violation or run(2).violation or run(3).violation
  end)
  assert.matches("differ", assert(violation).text)
end

describe("members at the limit of steps #long", function()
  it("stay equal through restarts, snapshots and upgrades", function()
    local seen = {}
    for seed = 1, 2 do
      local result = run(seed)
      assert.is_true(result.ok, result.violation and result.violation.text)
      seen.restart = seen.restart or result.restarts > 0
      seen.snapshot = seen.snapshot or result.snapshots_installed > 0
      seen.upgrade = seen.upgrade or result.versions > 1
      for _, note in ipairs(result.notes) do
        seen.limit = seen.limit or note.text == "out of steps"
      end
    end
    assert.same({ restart = true, snapshot = true, upgrade = true,
      limit = true }, seen)
  end)

  it("differ if the library has a cache", function()
    finds("service/values.lua", "elseif may_cache and", "elseif")
  end)

  it("differ if print takes steps #full", function()
    finds("machine/atomic.lua", "in_c.count(false)", "in_c.count(true)")
  end)
end)
