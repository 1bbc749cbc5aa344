-- SPDX-License-Identifier: MIT
--
-- bare_spec.lua - how tools open a machine, and recognise a service's state.

local backend_state = require "raft.internal.harness.backend.state"
local bare = require "raft.machine.bare"
local core = require "raft.core"

describe("a bare machine", function()
  it("opens from a version alone, and is closed after reading", function()
    local code = bare.read({ machine = "raft.services.rate", describes = true },
      nil, function(machine) return machine:code() end)
    local opened
    local result = bare.read({}, { code = code }, function(machine)
      opened = machine
      return machine:apply { { command = { "permit", "api", 1, "1s" } } }[1]
    end)
    assert.equal("ok", result.status)
    assert.has_error(function() opened:status() end)
  end)

  it("says why it does not open", function()
    local value, message = bare.read({ machine = "./none.lua" }, nil, error)
    assert.is_nil(value)
    assert.matches("^cannot read .*none.lua", bare.reason(message))
  end)

  it("shows a plain machine's own field _service", function()
    local state = { _service = { name = "web" } }
    assert.same(state, backend_state.decode((select(2, core.encode(state)))))
  end)
end)
