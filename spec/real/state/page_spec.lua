-- SPDX-License-Identifier: MIT
--
-- Runs the example of luaraft state in the manual.

local page = require "spec.real.page"
local whole_file = require "spec.support.whole_file"

describe("the example of luaraft state in docs/debugging.md #once", function ()
  it("shows a lock, its past and its changes", function ()
    local code, out =
      page.run(page.after_start("docs/debugging.md", "raft.services"))
    assert.equal(0, code, out)
    assert.matches('\n{"owner": "bob", "token": %d+}\n', out)
    local changes = whole_file.read "docs/debugging.md"
      :match '\n(    {"index".-\n)\n':gsub("    ", "")
    assert.matches((changes:gsub("%p", "%%%0"):gsub("…", "[^\n]-")), out)
    assert.matches('"door": {"clock": "steady", ', out)
  end)
end)
