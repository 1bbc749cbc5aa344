-- SPDX-License-Identifier: MIT
--
-- A stored log must give the same results in every release. So each change of
-- semantics 9 has recorded results, which semantics 8 does not give.

local changes = require "spec.fixture.semantics.9.changes"
local recorded_changes = require "spec.lua.sandbox.recorded_changes"
local semantics = require "raft.machine.semantics"

local differences = recorded_changes.of_release("2.0.0", "bakery")

describe("semantics 9 #slow", function()
  it("has recorded results for each of its changes", function()
    for name, number in pairs(semantics.SINCE) do
      assert.equal(number == 9, changes[name] ~= nil, name)
    end
  end)

  for name, change in pairs(changes) do
    it("gives the results of " .. name .. ", unlike 8", function()
      assert.same({}, differences(change, 9))
      assert.is_table(differences(change, 8, 1)[1])
    end)
  end
end)
