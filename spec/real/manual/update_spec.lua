-- SPDX-License-Identifier: MIT
--
-- Runs what docs/reference/changelog.md tells an operator to do.

local Cluster = require "spec.real.cluster"
local whole_file = require "spec.support.whole_file"

local function started()
  local cluster = Cluster.new { count = 1, member = { machine = "raft.kv" } }
  cluster:start_all()
  cluster:ready()
  return cluster
end

describe("the release notes #once", function ()
  it("copies raft.kv to another cluster", function ()
    local old, new = started(), started()
    local from, to = old:client(), new:client()
    finally(function ()
      from:close()
      to:close()
      old:close()
      new:close()
    end)
    assert(from:propose { "set", 7, { "\255", 2.5 } })
    assert(from:propose { "set", "7", false })
    local path = old.dir .. "/copy.lua"
    local file = assert(io.open(path, "w"))
    file:write(whole_file.read "docs/reference/changelog.md"
      :match "with xxHash 0%.7\n.-```lua\n(.-)```")
    file:close()
    local code, printed = Cluster.sh(("%s %s %s %s"):format(
      Cluster.COMMAND:match "%S+", path, old.addresses[1], new.addresses[1]))
    assert.equal(0, code, printed)
    assert.same({ "\255", 2.5 }, (select(2, to:query { "get", 7 })))
    assert.is_false((select(2, to:query { "get", "7" })))
  end)
end)
