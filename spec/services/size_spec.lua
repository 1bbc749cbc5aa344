-- SPDX-License-Identifier: MIT
--
-- service.size is in C under semantics 4 and in Lua under semantics 3. States
-- keep its results, so the two must agree.

local Rig = require "spec.services.rig"
local helper = require "spec.support.helper"
local random_value = require "spec.support.random_value"
local workshop = require "spec.support.workshop"

local SIZES = Rig.file_of [[
  local function nested(depth)
    return depth > 0 and { nested(depth - 1) } or 1
  end
  local function counted(count)
    local list = {}
    for i = 1, count do list[i] = i end
    return list
  end
  local function odd_values()
    local cycle = {}
    cycle.next = cycle
    return { nested(32), nested(33), cycle, counted(15), counted(16),
      counted(65535), counted(65536), ("x"):rep(65535), ("x"):rep(65536), "",
      { 1, 2, [4] = 4 }, { [0] = 1, [2] = 1 }, { 1, [1.5] = 1, [3] = 1 },
      { [true] = 1 }, { type }, 0 / 0, -1 / 0, { service.compact { a = 1 } },
      setmetatable({ a = 1 }, { __index = counted(3), __pairs = error }) }
  end
  function S.query:odd()
    local sizes = {}
    for i, value in ipairs(odd_values()) do
      sizes[i] = { pcall(service.size, value) }
    end
    return sizes
  end
  function S.query:size(value) return service.size(value) end
  function S.query:in_c(value) return raft.size_of(value) end
]]

describe("the size of a value", function()
  local in_lua, in_c
  setup(function()
    in_lua = Rig.of(assert(workshop.open(SIZES, { semantics = 3 })))
    in_c = Rig.of(assert(workshop.open(SIZES, { semantics = 4 })))
  end)

  it("is the same in C and in Lua for random values", function()
    assert.is_nil((in_lua:ask("in_c", 1)))
    for seed = 1, 500 do
      local value = random_value.value(helper.random(seed), 0)
      assert.equal(assert(in_lua:ask("size", value)), in_c:ask("in_c", value),
        "seed " .. seed)
    end
  end)

  it("is the same at the limits, and for what cannot be stored", function()
    local sizes = assert(in_c:ask "odd")
    assert.same(in_lua:ask "odd", sizes)
    assert.same({ true, 33 }, sizes[1])
    assert.matches("at most 32 nested tables", sizes[2][2])
  end)

  it("is given up in C for tables that unfold without end", function()
    assert.same({ "ok", "nil" }, { workshop.try [[
      local t = {}
      for _ = 1, 50 do t = { t, t } end
      return type(raft.size_of(t))]] })
  end)
end)
