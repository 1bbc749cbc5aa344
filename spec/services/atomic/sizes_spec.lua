-- SPDX-License-Identifier: MIT
--
-- Under raft.atomic, long strings and long lists of arguments fail one call.

local Rig = require "spec.services.rig"
local workshop = require "spec.support.workshop"

local IS_LUAJIT = rawget(_G, "jit") ~= nil
local HAS_PACK = _VERSION ~= "Lua 5.1"
local TOP = [[
local atomic = require "raft.atomic"
local function list_of(count, value)
  local list = {}
  for i = 1, count do list[i] = value end
  return list
end
local s = ("0"):rep(50000)
]]

-- Returns the answer, the error, or why the machine has halted.
local function outcome(body, top, options)
  local machine = assert(workshop.open(
    workshop.around(body, TOP .. (top or "")), options))
  local results, message = machine:apply { { command = true } }
  machine:close()
  return results and results[1].value or "halted: " .. message
end

describe("a string that the memory cannot hold", function()
  for _, body in ipairs {
    "s:gsub('0', s)", "s:gsub('.+', ('%0'):rep(50000))",
    "s:gsub('0', { ['0'] = s })", "s:gsub('0', function() return s end)",
    "table.concat(list_of(5000, s))", "table.concat(list_of(5000, 1), s)",
    "string.format(('%s'):rep(5000), unpack(list_of(5000, s)))",
    "string.format(('%q'):rep(5000), unpack(list_of(5000, s)))",
  } do
    it("is not built by " .. body, function()
      local small = { memory = 12e6 }
      assert.matches(":%d+: resulting string too large$",
        outcome(body, "atomic.limit(1e9)", small))
      small.semantics = 8
      assert.matches("^more than 10000000 steps", outcome(body, "", small))
      small.semantics = 5
      assert.matches("^halted", outcome(body, "", small))
    end)
  end

  it("is not built by .., captures or a reader, from semantics 10 on",
    function()
      for value, error in pairs {
        ["s" .. (" .. s"):rep(49)] = "resulting string too large$",
        ["1 < 2 == s .. 1 + 1" .. (" .. s"):rep(49) .. " == 1"] = "too large$",
        ["s:match(('('):rep(32) .. '.*' .. (')'):rep(32))"] = "too large$",
        ["load(function() n = n + 1 return n < 50 and s or nil end)"]
          = "^more than 10000000 steps",
      } do
        local body = "local s, n = s:rep(20), 0 local _ = " .. value
          .. " return ''"
        local small, top = { memory = 30e6 }, "atomic.limit_strings(2 ^ 20)"
        assert.matches(error, outcome(body, top, small))
        small.semantics = 9
        assert.not_matches(error, outcome(body, top, small))
      end
    end)

  it("leaves a long chain of .. its meaning", function()
    local body = [[
      local function two() return "t", "u" end
      local meta = {}
      function meta.__concat(left, right)
        return "(" .. (left.name or left) .. (right.name or right) .. ")"
      end
      local o = setmetatable({ name = "o" }, meta)
      local function joined(...)
        return { %s }
      end
      return joined("v", "w")]]
    local chains = {}
    for count = 5, 16 do
      local start = ("'a' .. "):rep(count)
      for _, last in ipairs { "two()", "...", "o .. 'b'", "1 + 2 .. #{ 1 }",
        "'b' .. 'c' < 'b' .. 'c'", "'b' .. 'c' == 'x' or 7" } do
        table.insert(chains, start .. last)
      end
    end
    body = body:format(table.concat(chains, ",\n"))
    local joined = outcome(body)
    assert.equal(#chains, #joined)
    assert.same(outcome(body, "", { semantics = 9 }), joined)
  end)

  it("is not built by rep, or from a metamethod", function()
    for _, body in ipairs { "s:rep(1000)", [[table.concat(
      setmetatable({}, { __index = function() return s end }), "", 1, 5000)]],
    } do
      assert.matches("^more than 200000 steps",
        outcome(body, "atomic.limit(2e5)", { memory = 12e6 }))
    end
  end)
end)

describe("atomic.limit_strings", function()
  for _, call in ipairs {
    "('ab'):gsub('.', { a = half, b = more })", "table.concat { half, more }",
    "table.concat({ half, '' }, more)", "('%s%s'):format(half, more)",
    "(half .. '%s%.0s'):format(more, half)", "('x'):rep(#half + #more)",
    "(half .. more)",
  } do
    it("allows exactly its bytes for " .. call, function()
      local body = [[local half = ("x"):rep(2 ^ 20)
        local function size(more) return #]] .. call .. [[ end
        return { size(half), (pcall(size, half .. "x")) }]]
      assert.same({ 2 ^ 21, false },
        outcome(body, "atomic.limit_strings(2 ^ 21)"))
      assert.same({ 2 ^ 21, true }, outcome(body))
    end)
  end

  if HAS_PACK or IS_LUAJIT then
    it("counts the separator of rep before it builds", function()
      for _, body in ipairs { "(''):rep(1000, s)", "('x'):rep(1000, s)" } do
        assert.matches("too large$", outcome("return " .. body,
          "atomic.limit_strings(2 ^ 20)", { memory = 12e6 }))
      end
      assert.equal(2 ^ 21, outcome("return #(''):rep(2, ('x'):rep(2 ^ 21))",
        "atomic.limit_strings(2 ^ 21)"))
    end)
  end

  if HAS_PACK then
    it("holds for string.pack", function()
      local function packed(arguments)
        return outcome("return #string.pack(" .. arguments .. ")",
          "atomic.limit_strings(2e6)", { memory = 12e6 })
      end
      assert.equal(2e6, packed "'c2000000', s:rep(40)")
      assert.matches("too large$", packed "'z', s:rep(40)")
      assert.matches("too large$", packed "'c50000000', ''")
      assert.matches("too large$",
        packed "('z'):rep(999), unpack(list_of(999, s))")
    end)
  end

  it("allows 64 MiB by default, which semantics 8 lacks #slow", function()
    local body = "return #s:sub(1, %d):gsub('0', s:sub(1, 8192))"
    local top = "atomic.limit_strings()"
    assert.equal(2 ^ 26, outcome(body:format(8192), top))
    assert.matches("too large", outcome(body:format(8193), top))
    assert.matches("too large", outcome(body:format(8193)))
    assert.equal(2 ^ 26 + 8192,
      outcome(body:format(8193), "", { semantics = 8 }))
  end)

  it("does not hold for init", function()
    assert(Rig.new [[require("raft.atomic").limit_strings(2 ^ 20)
      function S:init() string.rep("x", 2 ^ 21) end]]).machine:close()
  end)

  it("refuses misuse", function()
    assert.matches("at the top of the file", outcome "atomic.limit_strings()")
    for _, bytes in ipairs { "1", "2 ^ 26 + 1", "'1MiB'", "0/0" } do
      assert.matches("FILE:3: atomic.limit_strings: expected an integer",
        (select(2, Rig.new(
          'require("raft.atomic").limit_strings(' .. bytes .. ")"))))
    end
  end)
end)

describe("a recursion over '...'", function()
  local counts = { 7500, 40000, 260000, 600000 }
  if _VERSION == "Lua 5.1" then
    counts = { 120, 500, 3000, 7500 }
  end

  for _, step in ipairs {
    "return 1 + f(...)", "pcall(f, ...)", "xpcall(f, type, ...)",
    "print(...) f(...)", "coroutine.wrap(type)(...) f(...)",
    "f(1, 2, 3, 4, 5, 6, 7, 8, ...)",
    "local a" .. (", a"):rep(150) .. " f(...)",
    "local function g() pcall(g, unpack(list)) end g()",
  } do
    it("is an ordinary error: " .. step:sub(1, 50) .. " #slow", function()
      for _, count in ipairs(counts) do
        local message = outcome("local function f(...) " .. step
          .. " end f(unpack(list))", "local list = list_of(" .. count .. ", 1)")
        assert.truthy(message:find "^too many" or message:find "^more than"
          or message:find "too many results to unpack$", message)
      end
    end)
  end

  if HAS_PACK then
    it("leaves room for warn", function()
      assert.matches("^too many values", outcome(
        "local function f(...) warn(...) end f(unpack(list))",
        "local list = list_of(400000, 1)"))
    end)

    it("leaves room for the results of string.unpack", function()
      assert.matches("^too many values", outcome [[
        local function f(n, ...)
          if n > 0 then f(n - 1, ...) end
          string.unpack(("b"):rep(99000), s .. s)
        end
        f(91, s:byte(1, 10000))]])
    end)
  end

  it("still has most of Lua's stack", function()
    assert.equal(110, outcome([[
      local function f(n, ...) return n == 0 and 0 or 1 + f(n - 1, ...) end
      return f(110, unpack(list))]],
      "local list = list_of(" .. (IS_LUAJIT and 500 or 7900) .. ", 1)"))
  end)
end)
