-- SPDX-License-Identifier: MIT
--
-- A member must sleep while it waits for its disk, even if a timer is due: that
-- of the next retry on a full disk, or the one that ends an idle snapshot.

local sim = require "raft.sim"

local SECOND = 1000000

describe("a member with a full and slow disk", function ()
  it("does not spin while a retry waits for its sync", function ()
    local simulation = sim.new { clients = 1, events_max = 100000 }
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

describe("a member whose disk hangs", function ()
  it("does not spin while a snapshot waits for it", function ()
    local simulation = sim.new { events_max = 100000,
      limits = { snapshot_rate = "256KiB", retained_entries = 1 } }
    simulation:start_all()
    local leader, client = simulation:await_leader(), simulation:client()
    local follower = simulation:others(leader)[1]
    simulation:run_for(SECOND)
    simulation:slow(follower, 60 * SECOND)
    for n = 1, 120 do
      client:wait(client:propose { "set", n .. ("x"):rep(8000), 1 })
    end
    simulation:snapshot(leader)
    simulation:run_for(10 * SECOND)
    simulation:reset(leader, follower)
    simulation:run_for(2 * SECOND)
    simulation:crash(leader)
    simulation:run_for(15 * SECOND)
    local violation = simulation:result().violation
    simulation:close()
    assert.is_nil(violation)
  end)
end)
