-- SPDX-License-Identifier: MIT
--
-- Scenarios with two servers and a witness.

local raft = require "raft"

local function scenario(run, witnesses)
  return raft.scenario { run = run, sim_options = { settings = 2,
    witnesses = witnesses or { 3 }, keep_traces = 10000 } }
end

local function passes(one, seed)
  local result = one:run { seed = seed }
  assert(result.ok, result.ok or result.failure.text)
end

describe("sim: a witness", function ()
  it("brings a server up to date", function ()
    for seed = 1, 3 do
      passes(dofile "spec/real/witness/hard_case.lua", seed)
    end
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
      cluster:snapshot(3)
      cluster:sleep "5s"
      client:propose { "set", "y", 1 }
      assert.truthy(cluster:events "snapshot_failed"[1])
      assert.equal(0, cluster:status(3).snapshot_index)
      cluster:disk(3, { full = false })
      cluster:sleep "20s"
      assert.is_true(cluster:status(3).snapshot_index > 0)
    end))
  end)

  it("must be a member, and no part of a majority of witnesses", function ()
    for _, ids in ipairs { { 2, 3 }, { 4 }, { "3" } } do
      assert.error_matches(function () scenario(print, ids) end,
        "option witnesses: expected")
    end
  end)
end)
