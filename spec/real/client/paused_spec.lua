-- SPDX-License-Identifier: MIT
--
-- Tests what a pause of a member's process costs its followed queries.

local Cluster = require "spec.real.cluster"
local workshop = require "spec.support.workshop"

local PAUSE_S = 2

-- It runs without the sandbox, so that a rerun can pause its own process.
local MACHINE = [[
local M = {}
M.__index = M
function M.new() return setmetatable({ n = 0 }, M) end
function M:apply() self.n = self.n + 1 end
function M:query()
  if self.n == 1 and not self.has_paused then
    self.has_paused = true
    os.execute "kill -STOP $PPID; sleep %d; kill -CONT $PPID"
  end
  return self.n
end
return M]]

describe("a followed query #once", function ()
  it("does not pay for a pause of the process", function ()
    local cluster = Cluster.new { count = 1, member = { sandbox = false } }
    finally(function () cluster:close() end)
    cluster.member.machine = workshop.write(MACHINE:format(PAUSE_S),
      cluster.dir .. "/machine.lua")
    cluster:start_all()
    cluster:ready()
    local client, seen = cluster:client { timeout = "60s" }, nil
    client:follow("n", function (answer) seen = answer end)
    local function await(n)
      cluster:wait("answer " .. n, function () return seen == n end, client)
    end
    await(0)
    assert(client:propose "add")
    await(1)
    local began = Cluster.now()
    assert(client:propose "add")
    await(2)
    assert.is_true(Cluster.now() - began < 2 * PAUSE_S) -- charged: 4 pauses
    client:close()
  end)
end)
