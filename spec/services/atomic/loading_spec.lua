-- SPDX-License-Identifier: MIT
--
-- How a machine gets raft.atomic, and what its author sees of the rewriting.

local Rig = require "spec.services.rig"
local core = require "raft.core"
local version = require "raft.internal.member.upgrade.version"
local workshop = require "spec.support.workshop"

local COUNTER = [[
function S:init() self.count = 0 end
function S.command:fail() self.count = self.count + 1 error "no" end
function S.command:loop() while true do end end
function S.query:count() return self.count end
]]

local function count_after_failure(rig)
  rig:run "fail"
  return rig:ask "count"
end

describe("a NaN in math.min and math.max", function()
  -- LuaJIT would compile the loop, and then choose the other argument.
  local BODY = [[
    local nan, seen, count = command / command, {}, 0
    for i = 1, 1000 do
      local low, high = math.min(nan, i), math.max(nan, i)
      seen[(low ~= low and 1 or 0) + (high ~= high and 2 or 0)] = true
    end
    for _ in pairs(seen) do count = count + 1 end
    return count]]

  it("has one result with raft.atomic or the defaults", function()
    for _, top in ipairs { 'require "raft.atomic"\n',
                           'require "raft.defaults_1_9"\n' } do
      local machine = assert(workshop.open(workshop.around(BODY, top)))
      assert.equal(1, machine:apply { { index = 1, command = 0 } }[1].value)
      machine:close()
    end
  end)

  it("has one result after an upgrade with rollback", function()
    local source = "function S.command:count(command)" .. BODY .. " end"
    local rig = assert(Rig.new(source))
    rig:upgrade(source)
    assert.equal(1, rig:run("count", 0))
  end)
end)

describe("require 'raft.atomic'", function()
  local function under_8(source)
    return Rig.of(assert(workshop.open(Rig.file_of(source), { semantics = 8 })))
  end

  it("holds for all files under semantics 8, wherever it stands", function()
    for _, line in ipairs { 'require "raft.atomic"',
                            'pcall(require, "raft.atomic")' } do
      assert.equal(0, count_after_failure(under_8(COUNTER .. line)))
    end
    assert.equal(1, count_after_failure(under_8(COUNTER)))
  end)

  it("comes and goes with an upgrade, which records the limit", function()
    local rig = under_8(COUNTER)
    assert.equal(1, count_after_failure(rig))
    local code = version.decode(
      rig:upgrade(COUNTER .. 'require "raft.atomic"', nil, 4))
    assert.same({ 10000000, 5 }, { code.atomic, code.semantics })
    assert.equal(1, count_after_failure(rig))
    assert.is_nil(version.decode(rig:upgrade(COUNTER, nil, 8)).atomic)
    assert.equal(2, count_after_failure(rig))
    code.atomic = 77
    local stored = Rig.of(
      assert(core.machine_open({ machine = "none" }, version.encode(code), 2)))
    assert.matches("than 77 steps", (select(2, stored:run "loop")))
  end)

  it("needs the sandbox", function()
    assert.matches("raft.atomic runs in the sandbox only", (select(2,
      workshop.open('require "raft.atomic"', { sandbox = false }))))
  end)

  it("names the function that has no room for more variables", function()
    local _, message = Rig.new('require "raft.atomic"\nlocal function f(t)\n'
      .. ("local a "):rep(199) .. "t.x = 1 end")
    assert.matches("FILE:5: .*line 4.*split this function", message)
    assert.not_matches("_atomic", message)
  end)
end)

describe("load in an atomic machine", function()
  local function load_text(text)
    local rig = Rig.new [[require "raft.atomic"
      function S.command:load(text) return select(2, load(text)) or true end]]
    local result = rig:run("load", text)
    rig.machine:close()
    return result
  end

  it("returns an error for a text that nests too deeply", function()
    assert.matches("levels", load_text("return " .. ("("):rep(300)))
    assert.matches("levels", load_text("return a" .. (" ^ a"):rep(300)))
    -- Only the rewritten text is too deep.
    assert.matches("levels", load_text(("a = function() "):rep(80)
      .. ("end "):rep(80)))
  end)
end)

describe("an atomic machine has Lua's own result for", function()
  local function result_of(body, top)
    local rig = Rig.of(assert(workshop.open(workshop.around(body, top))))
    local value, message = rig:run()
    rig.machine:close()
    return value or message:gsub("^lua_%w+", "")
  end

  for _, body in ipairs {
    "self.takne[1] = 1", "self.a.b.c = 1", "local t t.x = 1", "up.x = 1",
    "missing.x = 1", "self['takne'].x = 1", "self[command].x = 1",
    "type(1).x = 1", "raft.null.x = 1", "self[nil] = 1", "self[0/0] = 1",
    "self.takne\n.x\n=\n1", "function self.takne.f()\nend", "x = 1",
    "string.x = 1", "table.insert(self.takne, 1)", "string.sub()",
    "require('raft.ordered').count(self.takne)",
    "return { pcall(load 'local t={} if 1then t.x=0x1p1t.y=1e1return t end') }",
    "local _atomic, _atomic0_0 = 1, 2 self.x = _atomic return _atomic0_0",
    "return type(load 'return _atomic' ())", "return select(2, load 'x = ')",
    "local n = 1 local function g() n = 2 return 7 end self.held[n] = g()"
      .. " return self.held",
    "local s = 1 .. 'a'\n(rawset)(self, 's', s) return self.s",
    "self.s = 1 .. 'a'\n(self).t = { self.s } return self.t",
    "repeat until 1 .. 2\n(rawset)(self, 's', 1) return self.s",
    "return load 'local s = 1 .. 2 (type)(s) return s' ()",
    "local arg local function f(...) arg = { ... } return arg end return f(1)",
    "arg = 1", "return load('return arg', '=', 't', { arg = 1 })()",
  } do
    it(body, function()
      assert.same(result_of(body, "local up "),
        (result_of(body, 'require "raft.atomic" local up ')))
    end)
  end
end)

describe("the rewriting of a stored version", function()
  local function stored(semantics, body, top)
    return Rig.of(assert(core.machine_open({ unversioned = true },
      version.encode { name = "main.lua", sandbox = true, atomic = 10000,
        semantics = semantics, sources = { [""] = workshop.around(body, top) },
      }, 1)))
  end

  it("follows its semantics, also if the text is cached", function()
    local body = "local s = 1 .. 'a' (type)(s) return s"
    for _, text in ipairs { body, ("return load(%q)()"):format(body) } do
      assert.equal("1a", (stored(6, text):run()))
      assert.matches("to call a string", (select(2, stored(5, text):run())))
    end
  end)

  it("survives the local 'arg' of Lua 5.1 under semantics 5", function()
    assert.same({ 1 }, (stored(5, "return f(1)",
      "local arg local function f(...) arg = { ... } return arg end "):run()))
  end)

  it("rolls back the local 'arg' of Lua 5.1", function()
    local rig = stored(6, "return swap(command[1])", ([[
      local swap = (function(%s) arg = 1 return function(new)
        if new then arg = new error "no" end return arg end end)()
    ]]):format(_VERSION == "Lua 5.1" and not rawget(_G, "jit") and "..."
      or "arg"))
    assert.is_nil((rig:run(2)))
    assert.equal(1, (rig:run()))
  end)
end)
