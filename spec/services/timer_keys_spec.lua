-- SPDX-License-Identifier: MIT
--
-- Timers whose keys are numbers that agree in 14 digits.

local Rig = require "spec.services.rig"
local first_library = require "spec.services.first_library"

local S = 1000 * 1000
local A, B = 1767225600.123461, 1767225600.123492
local SOURCE = [[
  function S:init() self.fired = {} end
  function S.command:set(key, time) self:after(time or "1s", "ring", key) end
  function S.command:cancel(key) return self:cancel("ring", key) end
  function S.timer:ring(key) self.fired[#self.fired + 1] = key end
  function S.query:fired() return self.fired end
]]

describe("timers with close numbers as keys", function()
  for _, keys in ipairs { { A, B }, { 5, 5 + 2 ^ -50 }, { 5 + 2 ^ -50, 5 },
    { 2 ^ 70, 2 ^ 70 + 2 ^ 18 } } do
    local one, other = keys[1], keys[2]
    it(("both fire, once: %.17g and %.17g"):format(one, other), function()
      local rig, restarted = Rig.new(SOURCE), Rig.new(SOURCE)
      rig:run("set", one)
      assert.is_false(rig:run("cancel", other))
      rig:run("set", other, "3s")
      assert(restarted:restore(rig))
      restarted:pass(2 * S)
      restarted:run("set", other)
      restarted:pass(5 * S)
      assert.same(keys, restarted:ask "fired")
      assert.is_nil(restarted.next_tick)
    end)
  end

  it("are found again once the one that was set first is gone", function()
    local rig = Rig.new(SOURCE)
    rig:run("set", A)
    rig:run("set", B)
    assert.is_true(rig:run("cancel", A))
    assert.is_true(rig:run("cancel", B))
    assert.is_nil(rig.next_tick)
  end)

  it("can be cancelled if an earlier library has stored them", function()
    local old, rig = first_library.rig(SOURCE), Rig.new(SOURCE)
    old:run("set", A)
    assert(rig:restore(old))
    rig:run("set", B)
    assert.is_true(rig:run("cancel", A))
    rig:pass(S)
    assert.same({ B }, rig:ask "fired")
  end)

  it("are both taken over from 1.10, started or not #slow", function()
    for _, has_started in ipairs { true, false } do
      local old, rig = first_library.rig(SOURCE, nil, "1.10.0"), Rig.new(SOURCE)
      old:run("set", A)
      old:run("set", B)
      if has_started then
        old:pass(0)
      end
      assert(rig:restore(old))
      assert.is_true(rig:run("cancel", A))
      rig:pass(S)
      assert.same({ B }, rig:ask "fired")
    end
  end)

  it("stay failed if the handler has set the other one", function()
    local rig = Rig.new(SOURCE .. ([[
      require "raft.no_rollback"
      function S.timer:ring() self:after("1h", "ring", %.17g) error "bug" end
      function S.query:count() return self._service.timers.count end
    ]]):format(B))
    rig:run("set", A)
    rig:pass(S)
    assert.equal(2, rig:ask "count")
  end)
end)
