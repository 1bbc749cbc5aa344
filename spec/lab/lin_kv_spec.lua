-- SPDX-License-Identifier: MIT
--
-- What the errors of a lin-kv program tell the simulator's clients.

local clients = require "raft.internal.harness.program.child.clients"

describe("an error of lin-kv", function()
  it("leaves a write's outcome unknown, unless it is definite", function()
    for code, expected in pairs { [0] = "unknown", [11] = "refused",
                                  [13] = "unknown", [1000] = "unknown" } do
      local all, outcome = clients.new(), nil
      local request = { command = { "set", "x", 1 } }
      local process = { id = 1, calls = { [request] = { 1 } },
        refuse = function() outcome = "refused" end,
        give_up = function() outcome = "unknown" end }
      all:ask({ process = process, names = { "n1" } }, request)
      all:answer("c1", { type = "error", code = code })
      assert.equal(expected, outcome, code)
    end
  end)
end)
