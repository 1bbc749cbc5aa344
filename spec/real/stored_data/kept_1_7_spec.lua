-- SPDX-License-Identifier: MIT
--
-- Opens what version 1.7.0 stored. Never change the archive;
-- spec/fixture/services/1.7.0/make.lua says what it holds.

local sim_command = require "spec.support.sim_command"

describe("a plain machine of version 1.7.0", function()
  it("has its invariant checked with the stored library", function()
    local command = sim_command.open()
    finally(function() command:close() end)
    local code, out, err = command:shell(("tar xzmf %s/spec/fixture/services/"
      .. "1.7.0.tar.gz && luaraft state --backup lamp.backup --check")
      :format(command.root))
    assert.equal(1, code, err)
    assert.matches('"lamps go off".*"it returned false"', out)
  end)
end)
