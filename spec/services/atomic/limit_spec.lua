-- SPDX-License-Identifier: MIT
--
-- Under raft.atomic, a loop or a recursion without an end is an ordinary error.

local Rig = require "spec.services.rig"
local workshop = require "spec.support.workshop"

local LOOP = "more than 50000 steps: a loop without end?"
local RECURSION = "too many nested calls: a recursion without end?"

local TOP = [[
local atomic, ordered = require "raft.atomic", require "raft.ordered"
atomic.limit(50000)
local TEXT, LIST = ("x"):rep(64000), {}
for i = 1, 1000 do LIST[i] = i end
local MAP = ordered.compact(LIST)
MAP.text, MAP.list = TEXT, { TEXT }
]]

local function open(body, options)
  return Rig.of(assert(workshop.open(workshop.around(body, TOP), options)))
end

local function fails_with(message, body, options)
  local rig = open("if command[1] then return self.held end self.held.x = 1 "
    .. body, options)
  assert.same({ nil, message }, { rig:run(false) })
  assert.same({}, rig:run(true))
  rig.machine:close()
end

describe("raft.atomic ends the loop", function()
  local loops = {
    "while true do end", "repeat until false", "for _ = 1, math.huge do end",
    "for _ in type, 1 do end", "local function f() return f() end f()",
    "pcall(function() while true do end end) return 1",
    "while true do pcall(function() while true do end end) end",
    "xpcall(function() while true do end end, type)",
    "coroutine.resume(coroutine.create(function() while true do end end))",
    "coroutine.wrap(function() while true do end end)()",
    "load 'while true do end' ()", "table.move({}, 1, 1e8, 2)",
    "local s = 'x' while true do s = s .. s end",
    "local function f(s) return f(s .. s) end f 'x'",
    "local s = 'x' while true do local t = s .. s s = t end",
    "while true do atomic.limit(50000) end", "string.rep('', 1e8)",
  }
  if _VERSION ~= "Lua 5.1" or rawget(_G, "jit") then
    loops[#loops + 1] = "::again:: goto again"
  end
  for _, body in ipairs(loops) do
    it(body, function()
      fails_with(LOOP, body, { memory = 32e6 })
    end)
  end

  -- The defaults allow about 100 bytes for a step.
  for _, body in ipairs {
    "local node = { a = last, b = 1, c = 2 } last = node",
    "last = select(1, { last" .. (", 0"):rep(100) .. " })",
    "local a, b = last, 1 last = function() return a, b end",
    "last = { last, coroutine.create(function() end) }",
    "last = { last, coroutine.wrap(type) }",
  } do
    it("before it fills the memory with " .. body:sub(1, 50), function()
      local rig = Rig.of(assert(workshop.open(workshop.around(
        "local last while true do " .. body .. " end",
        'require("raft.atomic").limit(2e5)'), { memory = 12e6 })))
      assert.matches("200000 steps", (select(2, rig:run())))
      rig.machine:close()
    end)
  end

  it("before a growing string fills the memory #slow", function()
    for _, longer in ipairs { "s .. s .. s", "table.concat { s, s, s }" } do
      local rig = Rig.of(assert(workshop.open(workshop.around(
        "local s = 'x' while true do s = " .. longer .. " end",
        'require("raft.atomic").limit(4e5)'), { memory = 43e6 })))
      assert.matches("400000 steps", (select(2, rig:run())))
      rig.machine:close()
    end
  end)

  it("before the simulator's limit of instructions does", function()
    local rig = Rig.of(assert(workshop.open(workshop.around("while true do end",
      'require("raft.atomic").limit(1e6)'), { instructions = 500000 })))
    assert.matches("1000000 steps", (select(2, rig:run())))
  end)

  it("and does not count the snapshot that follows", function()
    local rig = open "while true do end end function M:restore()"
    assert.same({ nil, LOOP }, { rig:run() })
    assert(rig.machine:snapshot())
  end)

  it("in the __tostring of an error", function()
    fails_with("an error without a text", [[error(setmetatable({},
      { __tostring = function() while true do end end }))]])
  end)
end)

describe("raft.atomic ends the recursion", function()
  for _, body in ipairs {
    "return 1 + f()", "pcall(f)", "pcall(pcall, pcall, f)", "xpcall(f, f)",
    "return setmetatable({}, { __index = f }).x",
    "setmetatable({}, { __newindex = f }).x = 1", "for _ in f do end",
    "table.sort({ 1, 2 }, f)", "string.gsub('a', 'a', f)",
    "coroutine.wrap(f)()", "coroutine.resume(coroutine.create(f))",
    "string.format('%s', setmetatable({}, { __tostring = f }))",
    "tostring(setmetatable({}, { __tostring = tostring }))",
    "pairs(setmetatable({}, { __pairs = pairs }))",
  } do
    it(body, function()
      fails_with(RECURSION, "local function f() " .. body .. " end f()")
    end)
  end

  it("but allows 150 levels, and any number of tail calls and yields",
  function()
    assert.equal(150, Rig.new([[
      require "raft.atomic"
      local function f(n) return n == 1 and 1 or 1 + f(n - 1) end
      local function tail(n) if n > 0 then return tail(n - 1) end end
      function S.command:go()
        for _ in coroutine.wrap(function()
          for i = 1, 1000 do coroutine.yield(i) end
        end) do end
        tail(1000)
        return f(150)
      end]]):run "go")
  end)
end)

describe("raft.atomic counts by size", function()
  local function steps_of(body)
    local rig = open(body .. " return atomic.steps()")
    local steps = assert(rig:run())
    rig.machine:close()
    return steps
  end

  for _, body in ipairs {
    "pairs(LIST)", "next(LIST)", "ordered.keys(MAP)", "ordered.count(LIST)",
    "table.sort(LIST)", "table.concat(LIST)", "table.concat { TEXT }",
    "unpack(LIST)", "table.unpack(LIST)", "table.insert(LIST, 1, 0)",
    "table.remove(LIST, 1)", "raft.size_of(LIST)", "TEXT:sub(2)",
    "TEXT:byte(1, 1000)", "TEXT:upper()", "TEXT:find 'y'", "TEXT:find 'x+'",
    "TEXT:match 'y'", "TEXT:gsub('x', '')", "TEXT:gmatch 'y'", "TEXT:rep(1)",
    "string.format('%s', TEXT)", "local _ = MAP.text", "local _ = MAP.list",
    "MAP.new = TEXT", "MAP.text = nil", "load((' '):rep(100))",
    "local x for _ = 1, 200 do x = { x } end",
    "for _ = 1, 40 do pcall(error) end",
  } do
    it(body, function()
      assert.is_true(steps_of(body) >= 1000)
    end)
  end

  it("only the part of a text that a lexer reads", function()
    assert.is_true(steps_of [[TEXT:find("^y", 9) TEXT:find("x", 9)
      TEXT:match("x", 9) TEXT:find("y", -9) TEXT:sub(1, 1)]] < 20)
  end)
end)

describe("atomic.limit", function()
  it("allows exactly so many steps, anew for each call", function()
    local rig = open "for _ = 2, command[1] do end return atomic.steps()"
    assert.equal(50000, rig:run(50000))
    assert.same({ nil, LOOP }, { rig:run(50001) })
    assert.equal(50000, rig:run(50000))
  end)

  it("lowers the limit of one call", function()
    local rig = open [[if command[1] then atomic.limit(command[1]) end
      for _ = 1, 10 do end return true]]
    assert.same({ nil, true, true }, { rig:run(9), rig:run(10), (rig:run()) })
  end)

  it("does not hold for init, and cannot be set there", function()
    assert(Rig.new [[require("raft.atomic").limit(10)
      function S:init() for _ = 1, 100 do end end]])
    assert.matches("at the top of the file", (select(2, Rig.new [[
      local atomic = require "raft.atomic"
      function S:init() atomic.limit(10) end]])))
  end)

  it("refuses what is no count", function()
    for _, limit in ipairs { "0", "1.5", "1e10", "'many'", "0/0" } do
      assert.matches("FILE:3: atomic.limit: expected a whole number",
        (select(2, Rig.new('require("raft.atomic").limit(' .. limit .. ")"))))
    end
  end)
end)
