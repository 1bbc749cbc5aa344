-- SPDX-License-Identifier: MIT
--
-- Tests cluster:upgrade with simulated and with real members.

local Cluster = require "spec.real.cluster"
local raft = require "raft"

local STORY = "spec/fixture/upgrade/story.lua"

local function luaraft(arguments)
  local code, out = Cluster.sh(Cluster.COMMAND .. " " .. arguments)
  assert.equal(0, code, out)
end

describe("a scenario that upgrades #long", function ()
  it("runs in the simulator, and from its recorded schedule", function ()
    local dir = Cluster.folder()
    finally(function () Cluster.sh("rm -r " .. dir) end)
    luaraft(("sim %s --twice"):format(STORY))
    luaraft(("sim %s --record %s/again.lua"):format(STORY, dir))
    luaraft(("sim %s/again.lua"):format(dir))
  end)

  it("runs on real processes", function ()
    luaraft("chaos " .. STORY)
  end)
end)

describe("a scenario for the first raft.kv #long", function ()
  it("can name that machine", function ()
    local scenario = raft.scenario { machine = "raft.machine.kv_1",
      run = function (cluster)
        local client = cluster:client()
        client:propose { "set", "x", 1 }
        assert.equal(1, (client:propose { "set", "x" }))
      end }
    assert.is_true(scenario:run().ok)
  end)
end)
