-- SPDX-License-Identifier: MIT
--
-- What libraries do with iterators and metatables.

local files = require "spec.lua.harness.unit.files"
local raft = require "raft"
local workshop = require "spec.support.workshop"

teardown(files.remove)

-- Returns the answers of an atomic machine to these commands.
local function answers(top, body, commands, semantics)
  local machine = assert(workshop.open(workshop.around(body,
    "local atomic = require 'raft.atomic' " .. top), { semantics = semantics }))
  local list = {}
  for i, command in ipairs(commands) do
    list[i] = assert(machine:apply { { command = command } })[1].value
  end
  machine:close()
  return list
end

local function result(body, semantics)
  return answers("", body, { true }, semantics)[1]
end

describe("the iterator of pairs", function()
  it("walks any other table or compact map", function()
    assert.equal("abababab", result [[
      local compact, text = require("raft.ordered").compact, ""
      for _, first in ipairs { { x = 1 }, compact { x = 1 } } do
        for _, other in ipairs { { a = 1, b = 2 }, compact { a = 1, b = 2 } } do
          for key in pairs(first), other do text = text .. key end
        end
      end
      return text]])
  end)

  it("continues after any key of its own table, as next does", function()
    assert.equal(4 * 200, result [[
      local equal = 0
      for _, shape in ipairs { { 9, 1 }, { 9, 2 }, { 50, 2 }, { 0, 1 } } do
        local t = {}
        for i = 1, shape[1] do t[shape[2] * i] = i end
        local step = pairs(t)
        t[4] = nil
        for _ = 1, 200 do
          local key = math.random(4) > 1 and math.random(0, 20) or nil
          if step(t, key) == next(t, key) and (key or step(t) == next(t)) then
            equal = equal + 1
          end
        end
      end
      return equal]])
  end)

  it("costs the same wherever it stands", function()
    local list = answers("local t = { 1, 2, 3, 4 } local step = pairs(t)"
      .. " t[1], t[3] = nil ", [[
      for key = 1, command do step(t, key) end
      local before = atomic.steps()
      return { step(t, 2), step(t), atomic.steps() - before }]], { 0, 0, 1, 9 })
    assert.same({ list[1], list[1], list[1], list[1] }, list)
    assert.same({ 4, 2 }, { list[1][1], list[1][2] })
  end)

  it("pays for the removed keys that it passes again", function()
    assert.matches("more than %d+ steps", result [[
      local t = {}
      for i = 1, 1000 do t[i] = i end
      local step = pairs(t)
      atomic.limit(100000)
      for _ = 1, 1000 do t[step(t)] = nil end]])
  end)

  it("keeps the keys and steps of loops, and of bare calls", function()
    local body = [[
      local t, text = { a = 1, b = 2, c = 3 }, ""
      for key in pairs(t) do text, t.b, t.d = text .. key, nil, 4 end
      for key in (pairs(t)) do text = text .. key end
      local step = pairs(t)
      return text .. step() .. step() .. atomic.steps()]]
    assert.matches("^acacdac%d+$", result(body))
    assert.equal(result(body, 5), result(body))
  end)

  it("ignores its arguments under semantics 5", function()
    assert.equal("ab", result([[
      local t = { a = 1, b = 2 }
      local step = pairs(t)
      return step { x = 1 } .. step(t)]], 5))
  end)
end)

describe("a read-only table", function()
  it("is walked by next and by any iterator", function()
    assert.same({ "abs", "abs", "abs", "abs", "x" }, result [[
      local step, state = pairs(math)
      return { next(math), step(state), step(state), step(),
        (step { x = 1 }) }]])
    assert.is_true(result("return next(math) == nil", 5))
  end)

  it("cannot be changed through the results of pairs", function()
    for _, name in ipairs { "_G", "string", "os", "package.loaded" } do
      assert.matches("be changed", answers("require 'package' ",
        "select(2, pairs(" .. name .. ")).x = 1 return 'set'", { 1 })[1])
    end
  end)
end)

describe("__mode", function()
  local TOP = "local WEAK = { __mode = 'k' } "

  it("is removed at no cost", function()
    local list = answers(TOP, "setmetatable({}, WEAK)"
      .. " return { WEAK.__mode == nil, atomic.steps() }", { 1, 2 })
    assert.same({ true, list[2][2] }, list[1])
  end)

  it("is not restored by a rollback, except in plain data", function()
    assert.same({ "no", { true, "k" } }, answers(TOP
      .. "local data = { __mode = 'k' } ", [[
      if command == "look" then return { WEAK.__mode == nil, data.__mode } end
      WEAK.__mode, data.__mode = "v", "v"
      setmetatable({}, WEAK)
      error("no", 0)]], { "fail", "look" }))
  end)

  it("is no cache", function()
    local unit = raft.unit(files.service("require 'raft.atomic' " .. TOP
      .. "function S.command:make() setmetatable({}, WEAK) end"))
    assert.is_true((unit:propose { "make" }))
    unit:close()
  end)
end)

describe("a metatable", function()
  it("of an empty map can be given to its copy", function()
    assert.same({ "raft.map", true, true }, result [[
      local marker = getmetatable(raft.map {})
      local filled = setmetatable({}, marker)
      filled.a = 1
      return { getmetatable(setmetatable({}, marker)), not getmetatable(filled),
        not getmetatable(setmetatable({ 1 }, marker)) }]])
    assert.matches("table expected", result("setmetatable({}, 'raft.map')", 5))
  end)

  it("is shown by debug.getmetatable if it is the machine's", function()
    assert.same({ own = 1 }, result [[
      local shown = {}
      for name, value in pairs { own = setmetatable({}, { __metatable = 1 }),
        _G, os, io.stdout, atomic, "", raft.null, raft.map {},
        require("raft.ordered").compact() } do
        shown[name] = debug.getmetatable(value) and 1
      end
      return shown]])
  end)

  it("survives a restart if its class is built as in middleclass", function()
    local unit = raft.unit(files.service [[
      local methods = {}
      methods.__index = methods
      local Dog = { __instanceDict = methods, static = {} }
      function Dog.static.allocate(class)
        return setmetatable({ class = class }, methods)
      end
      function methods:is_dog() return self.class == Dog end
      require("raft.service").class("Dog", Dog)
      assert(not rawget(methods, "class"), "Dog would seem to be an object")
      local Unnamed = {} -- a subclass, which inherits 'allocate'
      assert(Dog.static.allocate(Unnamed).class == Unnamed)
      function S.command:buy() self.dog = Dog.static.allocate(Dog) end
      function S.query:is_dog() return self.dog:is_dog() end]])
    assert(unit:propose { "buy" })
    unit:restart()
    assert.same({ true, true }, { unit:query { "is_dog" } })
    unit:close()
  end)
end)
