-- SPDX-License-Identifier: MIT
--
-- Services that use the ready-made parts in ways of their own.

local Rig = require "spec.services.rig"

local ALL = 'S = service.new((require "raft.services"))\n'

describe("a default handler", function()
  local PARTS = [[
    local Part, Own = service.new(), service.new()
    function Part.command.x() return "default" end
    function Part.ready.x() return false, "never" end
    service.default(Part.command, "x")
    service.default(Part.ready, "x")
    function Own.command.x() return "own" end
  ]]

  for _, made in ipairs { "service.new(Part, Own)", "service.new(Own, Part)",
    "service.new(Part) S.command.x = Own.command.x" } do
    it("gives way, with its guard, in " .. made, function()
      assert.equal("own", assert(Rig.new(PARTS .. "S = " .. made)):run "x")
    end)
  end

  it("runs if there is no other", function()
    local rig = Rig.new(PARTS .. "S = service.new(Part)")
    assert.same({ nil, "not_ready" }, { rig:run "x" })
  end)
end)

describe("a user's service", function()
  it("may hand over a held lock as often as it likes", function()
    local rig = Rig.new(ALL .. [[
      function S.command:steal(...) return self.command.acquire(self, ...) end
    ]], { bytes = 1000 })
    for _ = 1, 10 do
      assert.is_number((rig:run("steal", "x", "ann", "1h")))
    end
  end)

  it("sees each set in its own version of transact", function()
    local rig = Rig.new [[
      S = require "raft.services.store"
      local transact = S.command.transact
      function S.command:transact(given)
        if given.set.secret then self:refuse "forbidden" end
        return transact(self, given)
      end]]
    assert.same({ nil, "forbidden" }, { rig:run("set", "secret", 1) })
    assert.same({ nil, "forbidden" },
      { rig:run("set", "secret", require("raft").null) })
    rig:run("set", "open", false, "1s")
    assert.is_false(rig:ask("get", "open").value)
    assert.is_number(rig:ask("get", "open").ends)
  end)
end)

-- A question runs at one member, which would then differ from the others.
describe("a ready-made question writes nothing", function()
  local function check(rig, ...)
    local digest = rig.machine:digest()
    assert.is_not_nil((rig:ask(...)))
    assert.equal(digest, rig.machine:digest())
  end

  it("if a user's handler has made its map a plain table", function()
    local rig = Rig.new(ALL
      .. "function S.command:clear() self.jobs, self.items = {}, {} end")
    rig:run "clear"
    rig:run("set", "k", 1)
    check(rig, "job", (rig:run("put", "q", "job")))
    check(rig, "list")
  end)

  it("if a service has only borrowed the handlers of a part", function()
    check(Rig.new [[
      local Queue = require "raft.services.queue"
      function S:init() self.free_jobs = service.compact() end
      S.ready.take, S.command.take = Queue.ready.take, Queue.command.take
    ]], "ready", { "take", "q", "1s" })
  end)
end)
