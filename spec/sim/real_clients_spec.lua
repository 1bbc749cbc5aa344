-- SPDX-License-Identifier: MIT
--
-- Tests the simulator's option real_clients.

local settings = require "raft.sim.settings"
local sim = require "raft.sim"

describe("a simulated client that cannot reach the leader", function ()
  local function is_answered(real_clients)
    local simulation = sim.new { settings = settings.NEWEST,
      real_clients = real_clients }
    simulation:start_all()
    simulation:partition(simulation:await_leader(), 0)
    local client = simulation:client()
    local done = client:wait(client:propose({ "set", "a", 1 }, 10000000))
    simulation:close()
    return done.code == "ok"
  end

  it("is forwarded with real_clients, as a real one is", function ()
    assert.is_true(is_answered(1))
  end)

  it("fails without that option, which scenarios rely on", function ()
    assert.is_false(is_answered(nil))
  end)
end)
