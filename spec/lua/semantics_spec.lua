-- SPDX-License-Identifier: MIT
--
-- Machine code stored in a log must compute the same results in every release.
-- If a change breaks one of these specs, undo the change, or enable it only
-- under a new version number in lua/raft/machine/semantics.lua.

local calls = require "spec.fixture.semantics.calls"
local core = require "raft.core"
local files = require "raft.machine.files"
local semantics = require "raft.machine.semantics"

local LUA = rawget(_G, "jit") and "jit" or _VERSION:match "%d.%d"

describe("the sandbox", function()
  for number = 1, semantics.NEWEST do
    it("has the recorded results of semantics " .. number, function()
      local recorded = {}
      for step = 1, number do
        for line in io.lines(("spec/fixture/semantics/%d/%s.txt"):format(step,
            LUA)) do
          recorded[line:match "^(.-) => "] = line
        end
      end
      local lines = calls.run(core, number)
      assert.is_true(#lines > 500)
      for _, line in ipairs(lines) do
        assert.equal(recorded[line:match "^(.-) => "], line)
      end
    end)
  end

  it("has the highest number that members announce", function()
    assert.error_matches(function()
      core.machine_open { machine = "raft.kv",
        semantics = semantics.NEWEST + 1 }
    end, "semantics")
  end)
end)

describe("the released texts of raft.kv", function()
  it("restore a snapshot under each semantics", function()
    for number = 1, semantics.NEWEST do
      local kv = core.machine_open { machine = "raft.kv", semantics = number }
      assert(kv:restore { "v", (select(2, core.encode { 1, core.null, 3 })) })
      assert.same({ "ok", 2 }, { kv:query { "size" } })
      kv:close()
    end
  end)

  it("are unchanged", function()
    local hashes = {}
    for i, name in ipairs(files.KV_MODULES) do
      hashes[i] = core.machine_hash(files.installed(name, package.path))
    end
    assert.same({ "1c99d866ef199b36", "b7de5ed0a9fca352" }, hashes)
  end)
end)
