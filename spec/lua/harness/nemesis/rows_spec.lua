-- SPDX-License-Identifier: MIT
--
-- What scenarios, schedules and the shrinker read in the table of faults.

local faults = require "raft.internal.harness.backend.faults"
local interface = require "raft.internal.harness.backend.interface"
local raft = require "raft"

describe("the table of faults", function()
  it("tells an action that ends a fault from one that begins it", function()
    for name, values in pairs { stall = { on = "on", off = "off" },
      slow = { on = 1, off = 0 }, fill = { on = 0 } } do
      assert.is_false(faults.is_off(faults.row(name), values.on), name)
      assert.is_true(faults.is_off(faults.row(name), values.off), name)
    end
  end)

  it("counts the members and sides among a call's arguments", function()
    assert.same({ 3, 2 }, { faults.count_arguments(faults.row "slow_link") })
    assert.same({ 2, 1 }, { faults.count_arguments(faults.row "disk") })
  end)

  it("says which back end a fault needs", function()
    local function text(kind, ...)
      return interface.lacks({ kind = kind }, faults.row(...)).text
    end
    assert.equal("the fault disk rot needs members of luaraft, got a program",
      text("program", "disk", "rot"))
    assert.equal("the fault fail_memory needs simulated members, got real"
      .. " processes", text("processes", "fail_memory"))
    assert.equal(faults.row("stall").refusal, text("service", "stall"))
  end)

  it("leaves a back end the method that it has written", function()
    local class = { drift = print }
    interface.implement(class, "service")
    assert.equal(print, class.drift)
  end)
end)

describe("a fault that is on or off", function()
  it("ends with heal_all", function()
    assert.is_nil(raft.scenario { members = 1, run = function(cluster)
      local client = cluster:client()
      client:propose { "set", "x", 1 }
      cluster:machine(1, { stalls = true })
      assert(not client:try("propose", { "set", "x", 2 }))
      cluster:heal_all()
      client:propose { "set", "x", 3 }
    end }:run().violation)
  end)

  it("fills the memory until heal_all", function()
    assert.is_nil(raft.scenario { members = 1, run = function(cluster)
      local client = cluster:client()
      client:propose { "set", "x", 1 }
      cluster:machine(1, { full = true })
      assert(select(3, client:try("propose", { "set", "y", 2 })) == "full")
      client:propose { "delete", "x" }
      cluster:heal_all()
      client:propose { "set", "y", 3 }
    end }:run().violation)
  end)

  for _, part in ipairs { "disk", "machine" } do
    it("ends with heal_all before the " .. part .. " has failed", function()
      assert.is_nil(raft.scenario { members = 1, run = function(cluster)
        local client = cluster:client()
        client:propose { "set", "x", 1 }
        cluster[part](cluster, 1, { fail = 1 })
        cluster:heal_all()
        client:propose { "set", "x", 2 }
      end }:run().violation)
    end)
  end

  it("is refused in the words of its row", function()
    assert.matches(faults.row("stall").refusal, raft.scenario {
      program = function() end,
      run = function(cluster) cluster:machine(1, { stalls = true }) end,
    }:run().not_applicable)
  end)
end)
