-- SPDX-License-Identifier: MIT
--
-- The line numbers or hashes of some Lua files are replicated data. If a spec
-- here fails, undo the edit: docs/architecture.md says what to do
-- instead.

local core = require "raft.core"
local files = require "raft.machine.files"
local input = require "raft.internal.support.input"

local FROZEN = {
  ["kv"] = "3b717b1b5f0da946",
  ["machine/guard"] = "d1ff072e53fbb33b",
  ["machine/legacy/kv_1"] = "1c99d866ef199b36",
  ["machine/legacy/kv_2"] = "b7de5ed0a9fca352",
  ["machine/legacy/kv_3"] = "bfc840178a0b52bd",
  ["machine/legacy/kv_4"] = "b4b85d0bedd69a63",
  ["machine/legacy/sandbox"] = "537e595ed3e46944",
  ["machine/patterns"] = "405ffa39fdeaee22",
  ["machine/sandbox/time"] = "8abc2f6420b8cd2e",
  ["machine/text"] = "897cab270aeeeb44",
  ["ordered"] = "73cdc5741f45afb9",
}

describe("the frozen files", function ()
  it("are unchanged", function ()
    for name, hash in pairs(FROZEN) do
      local text = files.installed("raft." .. name, package.path)
      assert.equal(hash, core.machine_hash(text), name)
    end
  end)

  it("are those that the architecture lists #once", function ()
    local page = assert(input.read "docs/architecture.md")
    local listed = {}
    local section = (page .. "\n## "):match "\n## Frozen files(.-)\n## "
    for row in section:gmatch "\n|([^|]+)" do
      for name in row:gmatch "`(%S+)%.lua`" do
        listed[name] = FROZEN[name] or "not pinned"
      end
    end
    assert.same(FROZEN, listed)
  end)
end)
