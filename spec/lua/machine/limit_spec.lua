-- SPDX-License-Identifier: MIT
--
-- The memory limit of a machine. A fork for a snapshot postpones garbage
-- collection, and that garbage counts towards the limit
-- (bindings/machine/memory/collector.h).

local workshop = require "spec.support.workshop"

local MIB = 1024 * 1024
local SOURCE = workshop.NO_ROLLBACK .. [[
  local ordered = require "raft.ordered"
  local M = {} M.__index = M
  function M.new()
    return setmetatable({ list = {}, map = ordered.compact(), made = 0 }, M)
  end
  function M:apply(command) self[command[1] ](self, command[2]) end
  function M:put(at)
    self.made = self.made + 1
    self.list[at] = ("%010d"):format(self.made):rep(100)
  end
  function M:grow(kib) for _ = 1, kib do self:put(#self.list + 1) end end
  function M:rewrite(kib)
    for _ = 1, kib do self:put(self.made % #self.list + 1) end
  end
  function M:set(kib) self.map.key = ("x"):rep(kib * 1024) end
  function M:snapshot() return self.list end
  function M:digest() return self.list end
  function M:restore(list) self.list = list end
  return M]]

-- Debian 12's LuaJIT can crash if compiled code reaches the limit. A limit on
-- instructions turns its compiler off.
local function open(mib)
  local machine = assert(workshop.open(SOURCE, { memory = mib * MIB,
    instructions = rawget(_G, "jit") and 1e9 }))
  finally(function () machine:close() end)
  return machine
end

-- Returns false if the machine has stopped for lack of memory.
local function apply(machine, ...)
  local results, _, code = machine:apply { { command = { ... } } }
  assert.equal(results and "ok" or "no_memory",
    results and results[1].status or code)
  return results ~= nil
end

local function fork(machine)
  assert.same({ true, true }, { machine:snapshot(true) })
end

describe("a small machine that has forked", function ()
  it("cannot allocate much beyond its limit", function ()
    local machine = open(16)
    for _ = 1, 100 do
      apply(machine, "grow", 16)
    end
    fork(machine)
    -- Before Lua 5.5, string.rep needs twice the memory of its result.
    local mib = _VERSION == "Lua 5.5" and 24 or 12
    assert.is_false(apply(machine, "set", mib * 1024))
    assert.is_true(machine:status().peak < 20 * MIB)
  end)
end)

describe("a machine that forks again and again", function ()
  it("is stopped at its limit", function ()
    local machine = open(8)
    apply(machine, "grow", 3000)
    repeat
      fork(machine)
      local has_grown = apply(machine, "grow", 128)
      local reserve = not has_grown and rawget(_G, "jit") and MIB or 0
      assert.is_true(machine:status().peak <= 8 * MIB + reserve)
    until not has_grown
  end)

  it("goes on collecting its garbage #slow", function ()
    local machine = open(8)
    apply(machine, "grow", 3300)
    for _ = 1, 100 do
      fork(machine)
      assert.is_true(apply(machine, "rewrite", 256))
    end
    assert.is_true(machine:status().peak <= 8 * MIB)
  end)
end)
