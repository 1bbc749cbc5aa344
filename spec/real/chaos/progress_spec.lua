-- SPDX-License-Identifier: MIT
--
-- Tests the progress line that long-running commands show on a terminal.

local command_line = require "spec.support.command_line"

describe("progress on a terminal #once", function()
  -- Runs luaraft. Returns its exit code and the successive texts of its
  -- progress line. The value false in that list means that the line was erased.
  local function run(...)
    local shown = {}
    local code = command_line.run({ ... }, nil, function(text)
      shown[#shown + 1] = text or false
    end)
    return code, shown
  end

  it("says how far luaraft chaos is", function()
    local path = os.tmpname()
    finally(function() os.remove(path) end)
    local file = assert(io.open(path, "w"))
    file:write [[
return require "raft".scenario { members = 1, run = function(cluster)
  cluster:await_leader()
  for _ = 1, 3 do -- one long sleep might show no progress under load
    cluster:sleep "250ms"
  end
end }
]]
    file:close()
    local code, shown = run("chaos", path)
    assert.equal(0, code)
    assert.is_true(#shown >= 3)
    assert.matches("seed 1, %d+ s, %d+ operations, 0 faults$", shown[1])
    assert.is_false(shown[#shown])
  end)

  it("says for how long luaraft lint generates calls", function()
    local code, shown = run("lint", "raft.kv", "--limit-time", "1s",
      "--commands", "9")
    assert.equal(0, code)
    assert.same({ "raft.kv: generating calls for up to 1s", false }, shown)
  end)
end)
