-- SPDX-License-Identifier: MIT
--
-- This library takes over the states of commit c24d013f and of 1.10.

local Crowd = require "spec.services.crowd"
local Rig = require "spec.services.rig"
local first_library = require "spec.services.first_library"

local S = 1000 * 1000
local SOURCE = [[
  S = service.new((require "raft.services"))
  function S.command:admit(name) self.admitted = name self:wake "door" end
  function S.ready:enter()
    return self.admitted and self.admitted == self:caller(), "door"
  end
  function S.command:enter() return true end
  function S.query:usage() return self["service.report"](self).usage end
]]

describe("a state of the first library", function()
  local crowd

  before_each(function()
    crowd = Crowd.new(SOURCE)
    crowd:attach(first_library.rig(SOURCE))
  end)

  it("is counted, and has no limit on bytes until one is given", function()
    local twin = Rig.new(SOURCE)
    for _, command in ipairs { { "put", "q", "job" }, { "set", "k", 1, "1h" },
      { "acquire", "x", "ann", "1h" }, { "permit", "p", 1, "1h" },
      { "line.try", { "enter" } } } do
      crowd.rig:apply { command = command }
      twin:apply { command = command }
    end
    crowd:move_to(Rig.new(SOURCE))
    crowd:move_to(Rig.new(SOURCE)) -- a restart
    assert.same({ used = twin:ask("usage").bytes.used },
      crowd.rig:ask("usage").bytes)
    crowd:move_to(Rig.new(SOURCE, { bytes = 500 }))
    assert.same({ nil, "full" }, { crowd.rig:run("put", "q", "job") })
  end)

  it("gets the new maps, and loses the old index", function()
    crowd:move_to(Rig.new(SOURCE .. [[function S.query:look()
      return { service.map(self, "slices"), self._service.lines.topics }
    end]]))
    local digest = crowd.rig.machine:digest()
    assert.same({ {} }, crowd.rig:ask "look")
    assert.equal(digest, crowd.rig.machine:digest())
  end)

  it("learns the names of its waiters", function()
    local bob = crowd:join({ "enter" }, "bob")
    crowd:answer()
    crowd:move_to(Rig.new(SOURCE))
    crowd:answer()
    crowd.rig:run("admit", "bob")
    assert.equal(0, crowd:seconds_until(bob, 1))
  end)

  it("keeps the order of those that wait for a permit", function()
    local clients = {}
    for i = 1, 4 do
      clients[i] = crowd:join { "permit", "p", 1, "1s" }
    end
    crowd:answer()
    crowd:move_to(Rig.new(SOURCE))
    crowd:pass(4 * S)
    assert.same(clients, crowd.served)
  end)

  it("has its timers counted by kind", function()
    crowd.rig:run("acquire", "x", "ann", "1h")
    crowd:move_to(Rig.new(SOURCE
      .. "function S.query:kinds() return self._service.timers.kinds end"))
    assert.equal(1, crowd.rig:ask("kinds").unlock)
  end)

  it("has its timer without a key found again", function()
    local source = [[function S.timer:ring() end
      function S.command:set() self:after("1h", "ring") end
      function S.command:cancel() return self:cancel "ring" end]]
    local old, new = first_library.rig(source), Rig.new(source)
    old:run "set"
    assert(new:restore(old))
    assert.is_true(new:run "cancel")
  end)

  it("has jobs without a receipt", function()
    local id = crowd.rig:run("put", "q", "job")
    crowd:move_to(Rig.new(SOURCE))
    assert.same({ id = id, value = "job", attempt = 1 },
      crowd.rig:run("take", "q", "1s"))
    assert.is_false(crowd.rig:run("done", ("%.0f@0"):format(id)))
    assert.is_true(crowd.rig:run("done", id))
  end)
end)

describe("the library of 1.10", function()
  local function old_rig()
    return first_library.rig(SOURCE, nil, "1.10.0")
  end

  it("hands over keys, locks, leases, permits and jobs with their times",
    function()
    local rig = old_rig()
    local lease = rig:run("lease.grant", 30 * S)
    local lasting = rig:run("set", "lasting", "a")
    rig:run("set", "expiring", "b", 10 * S)
    local token = rig:run("acquire", "door", "ann", 20 * S)
    rig:run("set", "leased", "c", { lease = lease })
    rig:run("permit", "api", 1, 40 * S)
    rig:run("put", "mail", "taken")
    rig:run("take", "mail", 50 * S)
    rig:run("put", "mail", "delayed", { delay = 60 * S })
    rig:run("acquire_slot", "pool", "bob", 70 * S, 2)
    rig:run("campaign", "boss", "cat", 80 * S)
    rig:run("put", "other", "free")
    rig:pass(S)
    rig:upgrade(SOURCE)
    assert.same({ nil, "invalid" }, { rig:run("lease.grant", S) })
    assert.same({ owner = "ann", token = token }, rig:ask("holder", "door"))

    local are_there = { -- in the order of their ends, which are 10 s apart
      function() return rig:ask("get", "expiring").value == "b" end,
      function() return rig:ask("holder", "door").token == token end,
      function() return rig:ask("get", "leased").value == "c" end,
      function() return not rig:ask("ready", { "permit", "api", 1, "40s" }) end,
      function() return rig:ask("counts", "mail").taken == 1 end,
      function() return rig:ask("counts", "mail").delayed == 1 end,
      function() return rig:ask("holder", "pool").owner == "bob" end,
      function() return rig:ask("leader", "boss").owner == "cat" end,
    }
    for i, is_there in ipairs(are_there) do
      rig:pass((i == 1 and 9 or 10) * S - 1)
      assert.is_true(is_there(), i)
      rig:pass(1)
      assert.is_false(is_there(), i)
    end
    assert.same({ value = "a", revision = lasting }, rig:ask("get", "lasting"))
    assert.equal("taken", rig:run("take", "mail", "1h").value)
    assert.equal("delayed", rig:run("take", "mail", "1h").value)
    assert.equal("free", rig:run("take", "other", "1h").value)
  end)

  it("has permits that count in every period until they are back", function()
    local old, rig = old_rig(), Rig.new(SOURCE)
    old:run("permit", "a", 2, "10s")
    old:pass(S)
    assert(rig:restore(old))
    assert.equal(0, rig:run("permit", "a", 2, "1h"))
    assert.equal(0, rig:run("permit", "a", 2, "10s"))
    rig:pass(9 * S - 1)
    assert.same({ nil, "not_ready" }, { rig:run("permit", "a", 2, "1h") })
    rig:pass(1)
    assert.equal(0, rig:run("permit", "a", 2, "1h"))
  end)

  it("hands on the permits that are left", function()
    local rig, old = Rig.new(SOURCE), old_rig()
    old:run("permit", "a", 1, "1s")
    old:run("permit", "a", 100, "1h")
    old:pass(S)
    assert(rig:restore(old))
    assert.equal(0, rig:run("permit", "a", 2, "1s")) -- that of "1h" counts too
    assert.equal(98, rig:run("permit", "a", 100, "1h"))
  end)

  it("has delayed jobs that keep their time", function()
    local old, rig = old_rig(), Rig.new(SOURCE)
    old:run("put", "q", "job", { delay = "10s" })
    old:pass(S)
    assert(rig:restore(old))
    rig:pass(9 * S - 1)
    assert.equal(1, rig:ask("counts", "q").delayed)
    rig:pass(1)
    assert.equal(1, rig:ask("counts", "q").free)
  end)
end)

describe("a migrate that copies the fields in place of a restore", function()
  it("fails the upgrade, since no timer could start", function()
    local rig = Rig.new(SOURCE)
    assert.error_matches(function()
      rig:upgrade(SOURCE .. [[function S:migrate(image)
        for name, value in pairs(image) do self[name] = value end
      end]])
    end, "expected a call of self:restore(image)", 1, true)
  end)
end)
