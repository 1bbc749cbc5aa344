-- SPDX-License-Identifier: MIT
--
-- A member whose disk is full retries every second. If a retry takes longer
-- than that, the member must sleep until it ends.

local sim = require "raft.sim"

local SECOND = 1000000

describe("a member with a full and slow disk", function ()
  it("does not spin while a retry waits for its sync", function ()
    local simulation = sim.new { wide_faults = 1, clients = 1,
      events_max = 100000 }
    simulation:begin()
    local follower = simulation:others(simulation:await_leader())[1]
    simulation:fill(follower, 0)
    simulation:run_for(SECOND)
    simulation:slow(follower, 3 * SECOND)
    simulation:run_for(10 * SECOND)
    local violation = simulation:result().violation
    simulation:close()
    assert.is_nil(violation)
  end)
end)
