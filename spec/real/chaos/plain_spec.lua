-- SPDX-License-Identifier: MIT
--
-- Runs the workloads with the clients of raft.plain.

local Runs = require "spec.real.chaos_runs"

describe("luaraft chaos --plain #once", function ()
  local runs

  before_each(function () runs = Runs.new() end)
  after_each(function () runs:close() end)

  local function passes(arguments)
    local code, out = runs:run(arguments .. " --plain")
    assert.equal(0, code, out)
    return out
  end

  it("counts each increment once amid duplicates and kills", function ()
    local wanted = { faults = { kill = 2 }, calls = 20 }
    local path = runs:until_enough(wanted, "counter", [[
      local request = require "raft.internal.client.pure.request"
      local propose = request.propose
      function request.propose(...)
        print "through raft.plain"
        request.propose = propose
        return propose(...)
      end
      return raft.scenario { members = 3, machine = "raft.kv",
        workload = raft.workload.counter { pause = "1ms", timeout = "60s" },
        nemesis = raft.nemesis.all {
          raft.nemesis.network { kind = "duplicate", amount = "50%",
            every = "10ms", lasts = "1s" },
          raft.nemesis.limit(9, raft.nemesis.kill { target = "leader",
            every = "300ms", lasts = "100ms" }) } }]])
    assert.matches("through raft.plain", passes(path .. " --tls"))
  end)

  it("passes all workloads under all faults #full", function ()
    local root = require "lfs".currentdir()
    passes(root .. "/scripts/chaos/everything.lua")
    passes(root .. "/scripts/chaos/everything.lua --tls")
    for _, name in ipairs { "lock", "jobs", "watch" } do
      passes(runs:until_enough({ faults = { any = 6 }, calls = 20 }, name, ([[
        return raft.scenario { machine = "raft.services",
          workload = raft.workload.%s {},
          nemesis = raft.nemesis.everything {} }]]):format(name)))
    end
  end)
end)
