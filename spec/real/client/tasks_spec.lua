-- SPDX-License-Identifier: MIT
--
-- A task on real members, as luaraft timers shows it.

local Cluster = require "spec.real.cluster"
local workshop = require "spec.support.workshop"

local SERVICE = [[
  require "raft.atomic"
  local records = require "raft.records"
  local S = require("raft.service").new()
  records.define(S, "items")
  function S:init()
    self.sum = 0
    for _ = 1, 3000 do self.items:put {} end
  end
  records.task(S, "add", function(self, item)
    self.sum = self.sum + item.id
    if item.id == 2000 and not self.is_fixed then self:refuse "bad" end
  end)
  function S.command:start() records.start(self, "add", "all", self.items) end
  records.task(S, "copy", function(self) self.items:put {} end, { batch = 1 })
  function S.command:copy() records.start(self, "copy", nil, self.items) end
  function S.command:fix() self.is_fixed = true end
  function S.query:sum() return self.sum end
  return S]]

describe("a task on real members #once", function ()
  it("handles each record once, through a failover and a retry", function ()
    local member = {}
    local cluster = Cluster.new { member = member }
    finally(function () cluster:close() end)
    member.machine = workshop.write(SERVICE, cluster.dir .. "/machine.lua")
    cluster:start_all()
    local leader, client = cluster:ready(), cluster:client()
    local function timers(words)
      local code, out, err = cluster:luaraft("timers --to %s %s",
        table.concat(cluster.addresses, ","), words)
      assert.equal(0, code, err)
      return out .. err
    end
    assert(client:propose { "start" })
    cluster:kill(leader)
    cluster:wait("the failure", function ()
      local ok, list = client:list_tasks()
      return ok and list[1].error
    end, client)
    assert.equal('{"done":1999,"error":"refused(bad): bad (at items.2000)",'
      .. '"key":"all","kind":"add","record":"items.2000"}\n', timers "--tasks")
    assert(client:propose { "fix" })
    assert.equal('{"count":1,"failed":0}\n', timers "add --retry")
    cluster:wait("the end", function () return timers "--tasks" == "" end,
      client)
    assert.same({ true, 3001 * 1500 }, { client:query { "sum" } })
    assert(client:propose { "copy" })
    assert.matches('^{"count":0}\n.*%-%-tasks %-%-drop', timers "copy --drop")
    assert.equal('{"count":1}\n', timers "copy --tasks --drop")
    assert.equal("", timers "--tasks")
    client:close()
  end)
end)
