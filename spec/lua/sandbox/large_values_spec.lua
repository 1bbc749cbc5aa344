-- SPDX-License-Identifier: MIT
--
-- Tests values that are small in memory and huge when encoded. Nothing here
-- would end, or fit into memory, if such a value were encoded.

local core = require "raft.core"
local helper = require "spec.support.helper"
local workshop = require "spec.support.workshop"

local TOP = [[
  local ordered = require "raft.ordered"
  local function times(count, value)
    local list = {}
    for i = 1, count do list[i] = value end
    return list
  end
  local TEXT = ("x"):rep(999995) -- 1,000,000 bytes with its head
]]

-- Applies one command. Returns its value, or "halted" and the error code.
local function apply(source, command, options)
  local machine = assert(workshop.open(source, options))
  local results, _, code = machine:apply { { index = 1, command = command } }
  machine:close()
  if not results then
    return "halted", code
  end
  return results[1].value
end

local function answer(expression, semantics)
  return apply(workshop.around("return " .. expression, TOP), nil,
    { semantics = semantics or 7 })
end

local function too_large(bytes)
  return ("the answer has %.0f bytes, the limit is 1048576"):format(bytes)
end

describe("a huge answer", function ()
  it("is counted, whatever it repeats #slow", function ()
    for expression, bytes in pairs {
      ["times(20000, TEXT)"] = 3 + 2e10,
      ["times(500, times(1000, TEXT))"] = 3 + 500 * (3 + 1e9),
      ["times(20000, { [TEXT] = true })"] = 3 + 2e4 * (1e6 + 2),
      ["times(20000, { [TEXT] = 1, 1 })"] = 3 + 2e4 * (1e6 + 4),
      ["times(20000, { [0] = 1, [2] = TEXT })"] = 3 + 2e4 * (1e6 + 4),
      ["times(20000, ordered.compact { TEXT })"] = 3 + 2e4 * (1e6 + 1),
      ["times(20000, times(20000, 1))"] = 3 + 2e4 * (3 + 2e4),
    } do
      assert.equal(too_large(bytes), answer(expression))
    end
  end)

  it("keeps the wrapped size of earlier semantics", function ()
    assert.equal(too_large(2500000003 - 2 ^ 32), answer("times(2500, TEXT)", 6))
  end)

  it("keeps the other errors of earlier releases #slow", function ()
    local REFUSED = "the machine's answer cannot be encoded: "
    assert.equal(REFUSED .. "value[2]: a function cannot be encoded",
      answer "{ times(20000, TEXT), print }")
    assert.equal(REFUSED .. "value[2]: a function cannot be a key",
      answer "{ times(100000, times(100000, 1)), { [print] = 1 } }")
    assert.matches("holds the same tables at so many places",
      answer "times(30000, times(30000, 1))")
    -- That limit applies only if a plain table begins after the first MiB.
    assert.equal(too_large(3 + 3e4 * (3 + 3e4)),
      answer "times(30000, ordered.compact(times(30000, 1)))")
  end)

  it("is too deep where a repeated table is", function ()
    assert.matches("deeper than 64 tables", answer [[(function ()
      local deep = {}
      for _ = 1, 62 do deep = { deep } end
      return { TEXT, TEXT, deep, { deep } }
    end)()]])
  end)

  it("has the size that the encoder gives", function ()
    local source = helper.random(1)
    local function random(last)
      return source:integer(1, last)
    end
    local SCALARS = { "", "é", "\255", ("x"):rep(31), ("\255"):rep(31),
      ("x"):rep(32), ("x"):rep(255), ("x"):rep(256), ("x"):rep(65535),
      ("x"):rep(65536), 0, 127, 128, -33, 65536, 2 ^ 40, 1.5, true, core.null }
    local function value(depth)
      if depth == 0 or random(3) == 1 then
        return SCALARS[random(#SCALARS)]
      end
      local made, kind = {}, random(3)
      for i = 1, ({ 0, 1, 2, 15, 16 })[random(5)] do
        made[kind == 1 and i or kind == 2 and "k" .. i or random(20) - 2]
          = value(depth - 1)
      end
      return made
    end
    local machine = assert(workshop.open(workshop.around([[
      return { TEXT, TEXT, command, command, ordered.compact(command) }]],
      TOP)))
    for index = 1, 50 do
      local command = { value(2) }
      local bytes = 1 + 2e6 + 3 * #select(2, core.encode(command))
      assert.equal(too_large(bytes),
        machine:apply { { index = index, command = command } }[1].value)
    end
    machine:close()
  end)
end)

describe("a huge value in a service", function ()
  local SERVICE = TOP .. [[
    local S = require("raft.service").new()
    require("raft.records").define(S, "rows", {})
    function S:init() self.map = ordered.compact {} end
    function S.command:answer() return times(20000, TEXT) end
    function S.command:store() self.map.key = times(20000, TEXT) end
    function S.command:record() self.rows:put { v = times(20000, TEXT) } end
    function S.command:event() self:publish("t", times(20000, TEXT)) end
    function S.command:tables() self:publish("t", times(2e4, times(2e4, 1))) end
    function S.command:print() print(times(20000, TEXT)) return "printed" end
    return S]]

  it("fails only its command under raft.atomic", function ()
    for name, pattern in pairs { answer = "the answer has 20000000003 bytes",
      store = "steps", record = "too_large", event = "too_large",
      print = "printed" } do
      assert.matches(pattern, (apply("require 'raft.atomic'" .. SERVICE,
        { name }, { semantics = 7 })))
    end
  end)

  local WITHOUT = workshop.NO_ROLLBACK .. SERVICE

  it("is refused as an event or a record without rollback #slow", function ()
    assert.matches("too_large", (apply(WITHOUT, { "event" })))
    assert.matches("too_large", (apply(WITHOUT, { "tables" })))
    assert.matches("too_large", (apply(WITHOUT, { "record" })))
  end)

  it("is not encoded for a map if it exceeds the memory limit", function ()
    assert.same({ "halted", "no_memory" },
      { apply(WITHOUT, { "store" }, { memory = 64 * 2 ^ 20 }) })
  end)
end)
