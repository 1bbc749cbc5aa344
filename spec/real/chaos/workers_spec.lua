-- SPDX-License-Identifier: MIT
--
-- Runs workers in Lua, and the final check of apps, against real members.

local sim_command = require "spec.support.sim_command"

describe("luaraft chaos #once", function()
  local folder

  before_each(function() folder = sim_command.open() end)
  after_each(function() folder:close() end)

  local function fails_with(text, source)
    folder:write("test.lua", source)
    local code, out, err = folder:shell "luaraft chaos test.lua"
    assert.equal(1, code, out .. err)
    assert.matches(text, out .. err)
  end

  it("runs a worker under a nemesis, and then the check", function()
    fails_with("check returned nil: started again", [[
local raft = require "raft"
local function work(client)
  repeat until client:propose { "add", "starts", 1 }
  client:sleep "1h"
end
return raft.scenario { apps = { worker = work }, duration = "2s", drain = "1s",
  nemesis = raft.nemesis.kill { target = "worker", lasts = "100ms" },
  check = function(cluster)
    if cluster:client():query { "get", "starts" } > 1 then
      return nil, "started again"
    end
  end }]])
  end)

  it("calls the check of apps that are commands", function()
    fails_with("check returned nil: idle is up", [[
return require("raft").scenario { apps = { idle = { "sleep", "100" } },
  run = function(cluster) cluster:kill "idle" end, drain = "500ms",
  check = function(cluster)
    return nil, "idle is " .. cluster:status("idle").state
  end }]])
  end)
end)
