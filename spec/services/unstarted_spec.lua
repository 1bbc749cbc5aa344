-- SPDX-License-Identifier: MIT
--
-- Timers between the command that sets them and the tick that starts them.

local Rig = require "spec.services.rig"
local first_library = require "spec.services.first_library"
local private = require "raft.machine.private"

local S = 1000 * 1000
local SOURCE = [[
  function S:init() self.fired = {} end
  function S.command:set(key, time) self:after(time or "1s", "ring", key) end
  function S.command:cancel(key) return self:cancel("ring", key) end
  function S.command:fill(first, last)
    for key = first, last do self:after("1h", "ring", key) end
  end
  function S.command:fail(key) self:after("9s", "ring", key) error "bug" end
  function S.timer:ring(key) self.fired[#self.fired + 1] = key end
  function S.query:fired() return self.fired end
  function S.query:left(key) return service.time_left(self, "ring", key) end
  function S.query:state() return { _service = self._service } end
]]

local function set_all(rig, keys)
  for _, key in ipairs(keys) do
    rig:run("set", key)
  end
end

describe("timers that have not started", function()
  it("run in the order in which they were last set", function()
    local rig, restarted = Rig.new(SOURCE), Rig.new(SOURCE)
    set_all(rig, { "c", "a", 2, "gone", "b", 1, "a" })
    assert.is_true(rig:run("cancel", "gone"))
    assert(restarted:restore(rig))
    restarted:pass(S)
    assert.same({ "c", 2, "b", 1, "a" }, restarted:ask "fired")
  end)

  it("replace a started one, unless their command fails", function()
    local rig = Rig.new(SOURCE)
    set_all(rig, { "a", "b" })
    rig:pass(S / 2)
    rig:run("set", "a", "2s")
    rig:run("fail", "a")
    rig:run("fail", "b")
    assert.equal(2 * S, rig:ask("left", "a"))
    assert.equal(S / 2, rig:ask("left", "b"))
    assert.equal(0, rig.next_tick)
    rig:pass(2 * S)
    assert.same({ "b", "a" }, rig:ask "fired")
    assert.is_nil(rig.next_tick)
  end)

  it("want no tick once they are cancelled", function()
    local rig = Rig.new(SOURCE)
    rig:run("set", "a")
    rig:pass(0)
    rig:run("set", "b")
    rig:run("cancel", "b")
    assert.equal(S, rig.next_tick)
  end)

  it("go to the compact maps if they are many, in order #slow", function()
    local rig = Rig.new(SOURCE)
    rig:run("set", "z")
    for first = 1, 10000, 1000 do
      rig:run("fill", first, first + 999)
    end
    rig:run("set", "y")
    assert.equal(10000, rig:ask("state")._service.timers.unstarted_count)
    assert.equal(S, rig:ask("left", "y"))
    rig:run("cancel", 1)
    rig:run("set", "x")
    rig:pass(S)
    assert.same({ "z", "y", "x" }, rig:ask "fired")
  end)

  it("keep their order behind those of 1.10 #slow", function()
    for _, restore in ipairs { "", [[function S:restore(image)
      for name, value in pairs(image) do self[name] = value end
    end]] } do
      local old = first_library.rig(SOURCE, nil, "1.10.0")
      local rig = Rig.new(SOURCE .. restore)
      set_all(old, { "e", "d" })
      old:pass(0)
      set_all(old, { "c", "b" })
      assert(rig:restore(old))
      set_all(rig, { "a", "d" })
      rig:pass(S)
      assert.same({ "e", "c", "b", "a", "d" }, rig:ask "fired")
    end
  end)

  it("are seen by the tools", function()
    local rig = Rig.new(SOURCE)
    rig:run("set", "a", "7s")
    assert.equal(7 * S, private.time_left(rig:ask "state", "ring"))
  end)
end)

describe("the cache of durations", function()
  it("is no part of the state, and stays right when it is full", function()
    local source = [[require "raft.no_rollback"
      function S.query:read(text) return service.duration(text) end]]
    local rig = Rig.new(source)
    local digest = rig.machine:digest()
    for i = 1, 500 do
      local seconds = math.ceil(i / 2)
      assert.equal(seconds * S, rig:ask("read", seconds .. "s"))
    end
    assert.equal(digest, rig.machine:digest())
  end)
end)
