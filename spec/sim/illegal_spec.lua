-- SPDX-License-Identifier: MIT
--
-- No simulation profile has disks that report a sync without making the data
-- durable. A member may forget what such a disk has lost, but the checks must
-- detect the harm that this does to the cluster.

local profile_names = require "raft.internal.harness.sim.profile_names"
local sim = require "raft.sim"

-- All members repeatedly lose power. The disks have no other faults.
local DARK = { crash_all = 1, crash = 3, fault_us = 300000,
               fault_length_us = 600000, duration_us = 5000000 }

describe("sim: a disk that lies about its syncs", function ()
  it("is in no profile", function ()
    for _, name in ipairs(profile_names) do
      assert.equal(nil, sim.profiles[name].lying_sync, name)
      assert.equal(0, sim.run(sim.mix(sim.profiles[name],
        { seed = 1, duration_us = 2000000 })).lies, name)
    end
  end)

  it("causes a detected loss of acknowledged writes", function ()
    local cluster = sim.new { seed = 1, members = 3 }
    cluster:start_all()
    cluster:await_leader()
    local client = cluster:client()
    for i = 1, 20 do
      assert(client:propose { "set", "x", i })
      assert(client:wait().ok)
      if i == 10 then
        for id = 1, 3 do
          cluster:lie(id, "on")
        end
      end
    end
    for id = 1, 3 do
      cluster:crash(id, "nothing")
      cluster:start(id)
    end
    cluster:run_for(1000000)
    assert.equal("leader_completeness", cluster:result().violation.name)
    cluster:close()
  end)

  it("fails some runs, which are sound without it #slow", function ()
    local failed = 0
    for seed = 1, 20 do
      assert.is_true(sim.run(sim.mix(DARK, { seed = seed })).ok)
      if not sim.run(sim.mix(DARK, { seed = seed, lying_sync = 9 })).ok then
        failed = failed + 1
      end
    end
    assert.is_true(failed >= 5, failed .. " of 20")
  end)

  it("is recorded, and replayed", function ()
    for seed = 1, 3 do
      local result = sim.run(sim.mix(DARK,
        { seed = seed, lying_sync = 2, record = 1 }))
      assert.equal(result.trace_hash,
        sim.replay(result.schedule).trace_hash)
    end
  end)
end)
