-- SPDX-License-Identifier: MIT
--
-- With rollback, the length of a table depends on its contents alone.

local Rig = require "spec.services.rig"
local helper = require "spec.support.helper"
local workshop = require "spec.support.workshop"

local STEADY = require("raft.machine.semantics").SINCE.steady_length
local OBEYS_LEN = #setmetatable({}, { __len = function() return 1 end }) == 1

-- Returns the result or the error of a command.
local function run(body, semantics, top)
  local rig = Rig.of(assert(workshop.open(workshop.around(body, top),
    { semantics = semantics })))
  local result, message = rig:run()
  rig.machine:close()
  return result or (message:gsub("^[^:]*:", ""))
end

-- In every Lua, this list has the length 1, and { 1, nil, 3 } has 3.
local GROWN = "local t = {} t[1] = 1 t[3] = 3 "

-- Each has the length of 't' as its result.
local USES = {
  "return #t", "return rawlen(t)", "return select('#', unpack(t))",
  "return select('#', table.unpack(t, 1, nil))",
  "return load('return #...')(t)",
  "table.insert(t, 'x') return t[4] and 3 or 1", "return table.remove(t)",
  "return pcall(table.concat, t) and 1 or 3",
  "return pcall(table.sort, t) and 1 or 3",
}

describe("the length of a list with a hole", function()
  for _, use in ipairs(USES) do
    it("is steady in: " .. use, function()
      assert.equal(3, run(GROWN .. use))
      assert.equal(3, run("return early", nil,
        "local early = (function() " .. GROWN .. use .. " end)() "))
    end)

    it("is Lua's without rollback, or under older semantics: " .. use,
      function()
        assert.equal(1, run(GROWN .. use, STEADY - 1))
        assert.equal(1, run(GROWN .. use, nil, workshop.NO_ROLLBACK))
      end)
  end

  it("passes over four nils in a row, but not five", function()
    assert.same({ 0, 2, 5, 0, 6, 1 }, run [[return { #{}, #{ nil, "message" },
      #{ [5] = 1 }, #{ [6] = 1 }, #{ 1, [6] = 1 }, #{ 1, [7] = 1 } }]])
  end)

  it("is a border, however the table was built", function()
    local rig = assert(Rig.new [[function S.command:lengths(keys)
      local up, down, emptied = {}, {}, {}
      for key = 1, 300 do emptied[key] = true end
      for i, key in ipairs(keys) do
        up[key], down[keys[#keys + 1 - i] ] = true, true
      end
      for key = 1, 300 do emptied[key] = up[key] end
      return { #up, #down, #emptied }
    end]])
    helper.check(300, function(random)
      local keys, has, last = {}, { [0] = true }, 0
      local widest = random:integer(1, 8)
      for i = 1, random:integer(0, 35) do
        last = last + (random:one_in(3) and random:integer(1, widest) or 1)
        keys[i], has[last] = last, true
      end
      local lengths = rig:run("lengths", keys)
      local length = widest <= 5 and last or lengths[1]
      assert.same({ length, length, length }, lengths)
      assert.is_true(has[length] and not has[length + 1])
    end)
    rig.machine:close()
  end)

  it("is the first border, for steps, if keys mislead the search", function()
    assert.same({ 1023, 1023 }, run [[local t = {}
      for key = 1, 1023 do t[key] = true end
      for power = 11, 52 do t[2 ^ power - 1] = true end
      local before = raft.atomic.steps()
      local length = #t
      local steps = raft.atomic.steps() - before
      return { length, steps }]])
  end)
end)

describe("the operator # with a steady length", function()
  local SIZED = "local function sized(fn) return setmetatable({ 1 },"
    .. " { __len = fn, __pow = function() return { 1, 2 } end }) end "

  for _, body in ipairs {
    "return #'abc' + #('a' .. 'b') .. #{ [self] = 1, 2 }",
    "local t = { { 1, 2 } } t[#t][#t[#t] + 1] = #t return t",
    "local t = { 1, 2 } for i = #t, #t do return -#t ^ 1 == 0 end",
    "local n = #{}\n;(type)(n) return #sized() ^ 2",
    "local n = #{ 1 }\n(type)(n) return n",
    "return (function(...) return #... end)('ab', 'c')",
    "return { #sized(function() return 'any', 2 end) }",
    "return #sized(function() error('here', 2) end)",
    "return coroutine.wrap(function() return #sized(function()"
      .. " coroutine.yield(7) end) end)()",
    "local function deep(n) return sized(function()"
      .. " return n > 0 and #deep(n - 1) + 1 or 0 end) end return #deep(120)",
    "local t return #t", "return #self.none", "return #self['none']",
    "return #none", "return #type(1):len()", "return #raft.null",
    "local map = require('raft.ordered').compact() return #map",
    "local t = {} for i = 1, 999 do t[#t + 1] = i t[i - 1] = t[i - 1] end"
      .. " table.insert(t, rawlen(t)) table.remove(t) table.sort(t)"
      .. " table.concat(t) unpack(t) return raft.atomic.steps()",
  } do
    it("works as before in: " .. body, function()
      assert.same(run(SIZED .. body, STEADY - 1), run(SIZED .. body))
    end)
  end

  it("is steady for a table whose __len this Lua ignores", function()
    assert.equal(OBEYS_LEN and 9 or 3, run(GROWN
      .. "return #setmetatable(t, { __len = function() return 9 end })"))
  end)
end)
