-- SPDX-License-Identifier: MIT
--
-- The rules of scripts/tidy against claims that a busy computer can break.

local luck = require "scripts.lib.rules.luck"

describe("tidy: luck #once", function ()
  local BOUND = "assert.is_true(Cluster.now() - began < 4)\n"

  local function lines(rule, text, path)
    local file, numbers = { path = path or "spec/real/a.lua", text = text }, {}
    for i, complaint in ipairs(luck[rule](file)) do
      numbers[i] = complaint.line
    end
    return numbers
  end

  it("refuses an upper bound on elapsed time", function ()
    assert.same({ 1, 3 }, lines("speed_claim", BOUND .. [[
      local took = os.clock() - from
      assert(took <= 2)
      assert(took > 1 and size < 2)
      assert(core.now() - from > 1)
      while core.now() - from < 1 do end]]))
    assert.same({}, lines("speed_claim", BOUND, "spec/sim/a_spec.lua"))
  end)

  it("refuses one more in a file with an older one", function ()
    local path = "spec/real/node/ending_spec.lua"
    assert.same({}, lines("speed_claim", BOUND, path))
    assert.same({ 1, 2 }, lines("speed_claim", BOUND:rep(2), path))
  end)

  it("refuses an exact count of entries", function ()
    assert.same({ 1 }, lines("entry_claim", [[
      assert.equal(last + 1, cluster:status(1).last)
      assert.equal(count + 1, cluster:status(1).sessions)]]))
  end)
end)
