-- SPDX-License-Identifier: MIT
--
-- A stored log must give the same results in every release. So each change of
-- semantics 10 has recorded results, which semantics 9 does not give.

local changes = require "spec.fixture.semantics.10.changes"
local recorded_changes = require "spec.lua.sandbox.recorded_changes"
local semantics = require "raft.machine.semantics"

local differences = recorded_changes.of_release("2.1.0", "studio")

describe("semantics 10 #slow", function()
  it("has recorded results for each of its changes", function()
    for name, number in pairs(semantics.SINCE) do
      if name ~= "listed_globals" then -- no machine can tell
        assert.equal(number == 10, changes[name] ~= nil, name)
      end
    end
  end)

  for name, change in pairs(changes) do
    it("gives the results of " .. name .. ", unlike 9", function()
      assert.same({}, differences(change, 10))
      if name ~= "saved_environments" or _VERSION == "Lua 5.1" then
        assert.is_table(differences(change, 9, 1)[1])
      end
    end)
  end
end)
