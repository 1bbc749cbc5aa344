-- SPDX-License-Identifier: MIT
--
-- Scenarios with two servers and a witness.

local raft = require "raft"

local function scenario(run, witnesses, accept)
  return raft.scenario { run = run, accept = accept,
    sim_options = { witnesses = witnesses or { 3 }, keep_traces = 10000,
      limits = { batch_bytes = 4096, retained_entries = 1,
        snapshot_rate = 65536 } } }
end

local function passes(one, seed)
  local result = one:run { seed = seed }
  assert(result.ok, result.traceback or tostring(result))
end

describe("sim: a witness", function ()
  it("brings a server up to date", function ()
    for seed = 1, 3 do
      passes(dofile "spec/real/witness/hard_case.lua", seed)
    end
  end)

  it("lets its only server record any file as version 1", function ()
    local result = raft.sim.run { members = 2, witnesses = { 2 }, editions = 1,
      renamed = 1, duration = "1s" }
    assert.is_nil(result.violation)
    assert.same({ 1, 0 }, { result.versions, result.kills })
  end)

  it("shows no state", function ()
    passes(scenario(function (cluster)
      cluster:client():propose { "set", "x", 1 }
      assert.equal("not_found", (select(3, cluster:state(3))))
    end))
  end)

  it("gets its copy once its disk has room", function ()
    passes(scenario(function (cluster)
      local client = cluster:client()
      client:propose { "set", "x", ("x"):rep(100000) }
      cluster:sleep "1s"
      cluster:disk(3, { full = "16KiB" })
      cluster:snapshot(3, { wait = false })
      cluster:sleep "5s"
      client:propose { "set", "y", 1 }
      assert.truthy(cluster:events "snapshot_failed"[1])
      assert.equal(0, cluster:status(3).snapshot_index)
      cluster:disk(3, { full = false })
      cluster:sleep "20s"
      assert.is_true(cluster:status(3).snapshot_index > 0)
    end))
  end)

  it("keeps a copy only once its own log has reached it", function ()
    passes(scenario(function (cluster)
      local client = cluster:client()
      client:propose { "set", "x", 0 }
      cluster:disk(3, { slow = "300ms" })
      for _ = 1, 20 do -- a sync for each
        client:propose { "set", "x", ("x"):rep(4096) }
      end
      cluster:snapshot(3)
      assert(cluster:wait_until(function ()
        return cluster:status(3).snapshot_index > 0
      end, "60s"))
      local status = cluster:status(3)
      assert.is_true(status.snapshot_index <= status.applied)
    end))
  end)

  it("completes a transfer although it is elected again and again", function ()
    passes(scenario(function (cluster)
      local client = cluster:client()
      client:propose { "set", "x", 0 }
      cluster:crash(2)
      for i = 1, 6 do
        client:propose { "set", "x" .. i, ("x"):rep(60000) }
      end
      cluster:sleep "1s"
      cluster:snapshot(3)
      cluster:sleep "30s"
      cluster:crash(1)
      cluster:restart(2)
      for _ = 1, 8 do
        cluster:sleep "2s"
        cluster:pause(2)
        cluster:sleep "3s"
        cluster:resume(2)
      end
      assert.is_true(cluster:status(2).snapshot_index > 0)
    end))
  end)

  it("does not count for an upgrade, even while it leads", function ()
    passes(scenario(function (cluster)
      local client = cluster:client()
      client:propose { "set", "x", 0 }
      cluster:crash(2)
      client:propose { "set", "x", 1 }
      cluster:crash(1)
      cluster:restart(2)
      assert(cluster:wait_until(function () return cluster:leader() == 3 end))
      local _, message = cluster:upgrade "raft.machines.lists"
      assert.matches("a witness does not count", message)
    end, nil, { "refused_step" })) -- the refusal is what this spec is about
  end)

  it("must be a member, and no part of a majority of witnesses", function ()
    for _, ids in ipairs { { 2, 3 }, { 4 }, { "3" } } do
      assert.error_matches(function () scenario(print, ids) end,
        "option witnesses: expected")
    end
  end)
end)
