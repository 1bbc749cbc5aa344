-- SPDX-License-Identifier: MIT
--
-- Services that use the ready-made parts in ways of their own.

local Rig = require "spec.services.rig"

local ALL = 'S = service.new((require "raft.services"))\n'

describe("a user's service", function()
  it("may hand over a held lock as often as it likes", function()
    local rig = Rig.new(ALL .. [[
      function S.command:steal(...) return self.command.acquire(self, ...) end
    ]], { bytes = 1000 })
    for _ = 1, 10 do
      assert.is_number((rig:run("steal", "x", "ann", "1h")))
    end
  end)

  it("sees each set in its own version of transact", function()
    local rig = Rig.new [[
      S = require "raft.services.store"
      local transact = S.command.transact
      function S.command:transact(given)
        if given.set.secret then self:refuse "forbidden" end
        return transact(self, given)
      end]]
    assert.same({ nil, "forbidden" }, { rig:run("set", "secret", 1) })
    assert.same({ nil, "forbidden" }, { rig:run("set", "secret") })
    rig:run("set", "open", false, "1s")
    assert.is_false(rig:ask("get", "open").value)
    assert.is_number(rig:ask("get", "open").ends)
  end)
end)
