-- SPDX-License-Identifier: MIT
--
-- Runs the simulator with a log that only its size in bytes keeps short.

local helper = require "spec.support.helper"
local profiles = require "raft.internal.harness.sim.profiles"
local raft = require "raft"
local sim = require "raft.sim"
local tables = require "raft.internal.support.tables"

describe("sim: a log that is limited in bytes", function()
  it("keeps all invariants while disks fill up and members crash", function()
    local options = tables.copy(profiles.full_disks)
    options.limits = tables.copy(options.limits,
      { retained_entries = 65536, retained_bytes = 8192 })
    local installed = 0
    for seed in helper.seeds(helper.full and 30 or 3) do
      options.seed = seed
      local result = sim.run(options)
      assert(result.ok, tostring(result))
      installed = installed + result.snapshots_installed
    end
    assert.is_true(installed > 0)
  end)

  it("lets a small state live on small disks with default limits", function()
    local result = raft.scenario { timeout = "10min",
      sim_options = { disk_bytes = 1100000, -- 8 segments and a snapshot
        limits = { retained_entries = 65536 } },
      run = function(cluster)
        local client = cluster:client()
        for _ = 1, 300 do -- three times the size of a disk
          while not client:try("propose", { "set", "k", ("v"):rep(10000) }) do
            cluster:sleep "500ms"
          end
        end
      end }:run { seed = 1 }
    assert(result.ok, tostring(result))
  end)
end)
