-- SPDX-License-Identifier: MIT
--
-- Tests how lint reads the text of a machine, which may not compile.

local lint_source = require "raft.internal.fuzz.static.source"

describe("lint: the text of a machine", function()
  it("may end anywhere", function()
    local head = "function M:apply(c) return os.time(), 'one' "
    local tail = [=[.. "a\"b" .. [[x]] .. 1e+5 --[[ y ]] $ end]=]
    for size = 0, #tail do
      local text = head .. tail:sub(1, size)
      assert.equal(1, lint_source.second_result(text))
      assert.equal("os.time", lint_source.unsteady(text)[1].name)
      assert.equal("one", lint_source.vocabulary { text }.words[1])
    end
  end)

  it("has no code in a string that continues after \\z", function()
    assert.same({}, lint_source.unsteady 'x = "the \\z\n next one"')
  end)
end)
