-- SPDX-License-Identifier: MIT
--
-- Generated programs do the same with raft.atomic as without, down to the texts
-- and lines of their errors. A failure at any step undoes all that they did.

local Rig = require "spec.services.rig"
local helper = require "spec.support.helper"
local input = require "raft.internal.support.input"
local programs = require "spec.services.atomic.programs"
local workshop = require "spec.support.workshop"

local RUNNER = assert(input.read "spec/fixture/atomic/runner.lua")

-- ---- calls of the functions that raft.atomic replaces -----------------------

local CALL = [[
local said = {}
local function say(...) said[#said + 1] = { ... } end
local function spy(t) return setmetatable({}, {
  __index = function(_, k) say(k) return t[k] end,
  __newindex = function(_, k, x) say(k, x) t[k] = x end,
  __len = function() return #t end }) end
local ordered = require "raft.ordered"
local a, b, c, d, e = %s
return function() return said, a, b, c, d, e end, function()
  local results = table.pack(%s(%s))
  for i = 1, type(results[1]) == "function" and 3 or 0 do
    say(results[1](i))
  end
  return results
end]]

local ARGUMENTS = {
  list = { "{ 1, 2, 3 }", "{}", "{ [0] = 0, 1 }", "spy { 1, 2, 3 }",
    "raft.map {}", "ordered.compact { 1, 2 }", "setmetatable({ 1, 2 }, {})" },
  number = { "1", "2", "3", "4", "5", "0", "-1", "2.0" },
  text = { "'abcabc'", "''", "'\\195\\164b'", "'\\255'", "123" },
  pattern = { "'b'", "'^a'", "'(b)(c)'", "'()b()'", "''", "'x*'", "'['" },
  by = { "'%0%0'", "'%9'", "{ b = 1, a = {} }", "say", "string.upper",
    "function() error 'inner' end" },
  body = { "function(...) say(coroutine.yield(...)) return 1, nil end",
    "function() error 'inner' end", "function() error { 1 } end",
    "function() error('outer', 2) end" },
  thread = { "coroutine.create(say)", "coroutine.create(function() a.b() end)",
    "coroutine.create(function(...) coroutine.yield(...) end)" },
  any = { "nil", "true", "1.5", "'2'", "'x'", "{}" },
}

local FUNCTIONS = {
  "table.insert list any", "table.insert list number any",
  "table.remove list number", "table.move list number number number list",
  "table.unpack list number number", "unpack list number number",
  "ordered.count list", "raft.map list",
  "string.byte text number number", "string.char number number",
  "string.sub text number number", "string.find text pattern number any",
  "string.match text pattern number", "string.gmatch text pattern number",
  "string.gsub text pattern by number", "string.lower text",
  "string.upper text", "string.reverse text", "coroutine.wrap body",
  "coroutine.resume thread any any", "print list any",
}
if rawget(_G, "utf8") then
  table.insert(FUNCTIONS, "utf8.char number number")
  table.insert(FUNCTIONS, "utf8.codepoint text number number")
  table.insert(FUNCTIONS, "utf8.len text number number")
end

local function call_of(random, form)
  local values, names = {}, {}
  -- On Lua 5.1, only the table.move of raft.atomic checks its arguments.
  local may_err = rawget(table, "move") or not form:find "^table.move"
  for kind in form:gmatch " (%a+)" do
    local choices = ARGUMENTS[kind]
    if may_err and random:one_in(10) then
      break
    elseif may_err and random:one_in(10) then
      -- Lua's table.move would read a string as an empty list.
      choices = kind == "list" and { "nil", "1" } or ARGUMENTS.any
    end
    table.insert(values, random:pick(choices))
    table.insert(names, ("abcde"):sub(#values, #values))
  end
  table.insert(values, "nil")
  local name, given = form:match "%S+", table.concat(values, ", ")
  return CALL:format(given, name, table.concat(names, ", ")), given
end

-- ---- the comparison ---------------------------------------------------------

-- The words in which errors may differ.
local ALIKE = {
  { "'integer index'", "'?'" }, { "got no value", "got nil" },
  { "#%d to 'remove' %(position", "" }, -- some Luas blame the list
  { "#%d to 'move' %b()", "" }, -- of two wrong arguments, either may be named
  -- Without raft.atomic, this error comes from another function.
  { "s:%S* ?bad argument #1 to '%a+' %([Lua ]*function expected.-%)", "" },
}
if rawget(_G, "jit") then -- it may name another line of a statement of several
  table.insert(ALIKE, { "program:%d+: attempt to index", "attempt to index" })
end

describe("raft.atomic keeps the meaning of", function()
  local plain, atomic
  local function open(options)
    plain = Rig.of(assert(workshop.open(
      (options and "" or workshop.NO_ROLLBACK) .. RUNNER, options)))
    atomic = Rig.of(assert(workshop.open('require "raft.atomic"' .. RUNNER,
      options)))
  end
  local function close()
    plain.machine:close()
    atomic.machine:close()
  end
  before_each(function() open() end)
  after_each(close)

  local function send(rig, command)
    local answer, message = rig:apply { command = command }
    assert.is_nil(message, command.load)
    return answer
  end

  local function outcome(rig, source)
    send(rig, { load = source })
    send(rig, { start = true })
    local answer = send(rig, {})
    local text = answer.text .. "\n" .. assert(rig:ask())
    for _, row in ipairs(ALIKE) do
      text = text:gsub(row[1], row[2])
    end
    return text, answer.steps
  end

  local function compare(random, source, label)
    local text, steps = outcome(atomic, source)
    assert.equal(outcome(plain, source), text, label)
    send(atomic, { start = true })
    local before = assert(atomic:ask())
    for _, cut in ipairs { random:integer(1, steps), steps } do
      local _, message = atomic:apply { command = { cut = cut } }
      assert.truthy(message:find "^more than %d+ steps", message)
      assert.equal(before, atomic:ask(), label)
    end
  end

  it("generated programs #slow", function()
    helper.check(helper.full and 150 or 50, function(random)
      local body = programs.body(random)
      compare(random, programs.around(body), body)
    end)
  end)

  -- These may depend on an order that Lua leaves open, or have no end.
  it("the state when a damaged program fails #slow", function()
    helper.check(helper.full and 50 or 20, function(random)
      local body = programs.damaged(random, programs.body(random))
      send(atomic, { load = programs.around("do " .. body .. "\nend") })
      send(atomic, { start = true })
      local before = assert(atomic:ask())
      assert.is_nil((atomic:apply { command = { cut = 3000, fails = true } }))
      assert.equal(before, atomic:ask(), body)
    end)
  end)

  for _, form in ipairs(FUNCTIONS) do
    it(form .. " #slow", function()
      -- Here the sandbox wraps these functions, which shows in their errors.
      -- From semantics 6 on, raft.atomic has Lua's own (patterns_spec.lua).
      if _VERSION == "Lua 5.1" and form:find " pattern" then
        close()
        open { semantics = 5 }
      end
      helper.check(form:find "^table" and 50 or 15, function(random)
        compare(random, call_of(random, form))
      end)
    end)
  end
end)
