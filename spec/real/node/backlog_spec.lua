-- SPDX-License-Identifier: MIT
--
-- Tests that a real member measures its commands. spec/sim/backlog_spec.lua
-- tests what follows from that. A slow computer only widens the gaps here.

local Cluster = require "spec.real.cluster"
local workshop = require "spec.support.workshop"

local SLOW = [[
local M = {}
M.__index = M
function M.new() return setmetatable({}, M) end
function M:apply(_, entry) os.execute "sleep 0.02" return entry.time end
return M
]]

describe("commands that each take longer than the limit backlog", function ()
  it("enter the log one by one #once", function ()
    local cluster = Cluster.new { count = 1 }
    local client, calls, previous = cluster:client(), {}, 0
    finally(function ()
      client:close()
      cluster:close()
    end)
    cluster:start(1, nil, { sandbox = false, limits = { backlog = "5ms" },
      machine = workshop.write(SLOW, cluster.dir .. "/slow.lua") })
    cluster:ready()
    for i = 1, 8 do
      calls[i] = client:send_propose "work"
    end
    local times = {}
    for i, call in ipairs(calls) do
      times[i] = select(2, assert(call:wait()))
    end
    table.sort(times)
    for _, time in ipairs(times) do
      assert.is_true(time - previous > 10000)
      previous = time
    end
  end)
end)
