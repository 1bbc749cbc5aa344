-- SPDX-License-Identifier: MIT
--
-- A change of failed timers that takes several commands.

local timers = require "raft.internal.client.common.timers"

describe("client:drop_timers", function()
  it("says what it has done before it failed", function()
    local client = {}
    function client.query()
      return true, { timers = {} }
    end
    function client.propose(_, command)
      if command[2].kind then
        return true, { count = 3, rest = {} }
      end
      return nil, "nothing was sent", "unreachable"
    end
    assert.same({ nil, "nothing was sent; earlier commands were applied to 3"
      .. " timers", "unreachable" }, { timers.drop(client, { kind = "k" }) })
  end)
end)
