-- SPDX-License-Identifier: MIT
--
-- An upgrade's trial finds the recent calls that would now lose a change.

local Cluster = require "spec.real.cluster"
local workshop = require "spec.support.workshop"

local SOURCE = [[local S = require("raft.service").new()
require("raft.records").define(S, "users")
function S:init() self.users:put { age = 6 } end
function S.command:peek() local u = OWN(self.users:get(1)) u.age = 7 end
function S.timer:peek() local u = OWN(self.users:get(1)) u.age = 7
  self.n = 1 end
function S.command:later() self:after("1ms", "peek") end
function S.query:n() return self.n end
return S]]

describe("the trial of an upgrade #slow #once", function()
  it("names a command and a timer that would lose a change", function()
    local cluster = Cluster.new { count = 1, steady = true }
    local function file(own)
      return workshop.write((SOURCE:gsub("OWN", own)), cluster.dir .. "/m.lua")
    end
    cluster:start(1, nil, { machine = file "raft.copy" })
    cluster:ready()
    local client = cluster:client()
    finally(function()
      client:close()
      cluster:close()
    end)
    assert(client:propose { "peek" })
    assert(client:propose { "later" })
    cluster:wait("the timer", function()
      return select(2, client:query { "n" }) == 1
    end, client)
    local code, out = cluster:luaraft("upgrade %s --dry-run --dir %s", file "",
      cluster:dir_of(1))
    assert.equal(1, code, out)
    assert.matches("m.lua:4: this changes a copy", out, 1, true)
    assert.matches("m.lua:5: this changes a copy", out, 1, true)
  end)
end)
