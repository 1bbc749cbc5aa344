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
end)
