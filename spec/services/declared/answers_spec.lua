-- SPDX-License-Identifier: MIT
--
-- Declared answers, and the refusals of luaraft stubs. The generated clients
-- run in spec/real/clients/typed.

local Rig = require "spec.services.rig"
local command_line = require "spec.support.command_line"
local input = require "raft.internal.support.input"
local raft = require "raft"
local workshop = require "spec.support.workshop"

local ARGS = 'local args = require "raft.arguments"\n'
local ECHO = [[
  local INT = args.integer { max = 9 }
  local ANSWER = args.answer(%s)
  args.command(S, "get", { n = args.optional(INT) }, ANSWER)
  args.query(S, "get", ANSWER)
  function S.command:get() local raft = require "raft" return %s end
  S.query.get = S.command.get
]]

-- A type, a right answer, a wrong answer, and a part of its message.
local CASES = {
  { "INT", "9", "10", "answer: expected an integer from 0 to 9, got 10" },
  { "INT", "4 / 2", "0.5", "got 0.5" },
  { "args.number()", "0.5", "0 / 0", "expected a number" },
  { "args.boolean()", "false", "nil", "expected true or false" },
  { "args.duration()", "5", "'5s'", "in microseconds" },
  { "args.enum { 'a', 1 }", "1", "'1'", 'expected "a" or 1' },
  { "args.string { max = 1 }", "'a'", "'ab'", "expected a string" },
  { "args.string { pattern = 'a', examples = { 'a' } }", "'a'", "'ab'",
    "that matches" },
  { "args.optional(INT)", "raft.null", "false", "got false" },
  { "args.nullable(INT)", "nil", "{}", "or null" },
  { "args.list(INT)", "raft.map {}", "{ 1, nil, 3 }", "expected a" },
  { "args.list(INT, { max = 1 })", "{ 1 }", "{ 1, 2 }", "expected a list" },
  { "args.list(args.nullable(INT))", "{ raft.null }", "{ 1, 'a' }", "[2]: " },
  { "args.map(args.string(), INT)", "{}", "{ 1 }", "expected a map" },
  { "args.map(args.enum { 'a' }, INT)", "service.compact { a = 1 }",
    "{ b = 1 }", "answer.b: expected a key" },
  { "args.object { a = args.any() }", "{ a = {} }", "{ b = 1 }",
    "answer.b: expected one of the fields a" },
  { "args.object { a = args.optional(INT, 1) }", "{}", "{ a = raft.null }",
    "got null" },
  { "args.object { a = args.nullable(INT) }", "{ a = raft.null }", "{}",
    "answer.a: expected" },
}

describe("declared answers", function()
  local paths, units = {}, {}

  local function file_of(source)
    paths[#paths + 1] = workshop.write(Rig.file_of(ARGS .. source))
    return paths[#paths]
  end

  local function unit_of(source)
    units[#units + 1] = raft.unit(file_of(source))
    return units[#units]
  end

  local function fails(text, ...)
    local ok, message = pcall(...)
    assert.is_false(ok)
    assert.matches(text, message, 1, true)
  end

  after_each(function()
    for _, unit in ipairs(units) do
      unit:close()
    end
    for _, path in ipairs(paths) do
      os.remove(path)
    end
    paths, units = {}, {}
  end)

  for _, case in ipairs(CASES) do
    it(("of %s exclude %s #long"):format(case[1], case[3]), function()
      local unit = unit_of(ECHO:format(case[1], case[2])
        .. "function S.query:get() local raft = require 'raft' return "
        .. case[3] .. " end")
      assert(unit:propose { "get" })
      fails(case[4], unit.query, unit, { "get" })
    end)
  end

  it("are checked after a wait, but not in a refusal", function()
    local unit = unit_of(ECHO:format("INT", "self.value") .. [[
      function S.ready:get() return self.value ~= nil, "set" end
      function S.command:set(value) self.value = value self:wake "set" end]])
    assert.equal("not_ready", (select(3, unit:propose { "get" })))
    local call = unit:send_propose({ "get" }, { wait = "5s" })
    assert(unit:propose { "set", 1 })
    assert.equal(1, (select(2, call:wait())))
    assert(unit:propose { "set", 10 })
    fails("got 10", unit.propose, unit, { "get" }, { wait = "5s" })
  end)

  it("follow an upgrade and a restart, with raft.atomic", function()
    local unit = unit_of(ECHO:format("INT", "1"))
    unit:upgrade(file_of('require "raft.atomic"\n'
      .. ECHO:format("args.string()", "1")))
    unit:restart()
    fails("the command get breaks", unit.propose, unit, { "get" })
  end)

  it("are not checked by a member", function()
    assert.equal(10, assert(Rig.new(ARGS .. ECHO:format("INT", 10))):run "get")
  end)

  it("need a type, and the last place", function()
    fails("for the answer", unit_of, "args.answer { id = args.integer() }")
    fails("as argument 1 of get", unit_of,
      "args.command(S, 'get', args.answer(args.any()), { a = args.any() })")
  end)

  it("fail a strict lint, a strict sim and a search #long", function()
    local path = file_of(ECHO:format("INT", "10"))
    for _, line in ipairs { { "lint", path, "--strict", "--commands", "20" },
        { "sim", path, "--strict", "--seed", "1", "--no-shrink" } } do
      local code, out, err = command_line.run(line)
      assert.matches("breaks its declaration", out .. err)
      assert.equal(1, code)
    end
    local _, searched =
      require("raft.internal.fuzz.search").run { machine = path,
      sandbox = true, seed = 1, search_steps = 50 }
    assert.equal("answer", searched.runner.failure.kind)
  end)

  it("make no client from a broken service", function()
    for source, text in pairs {
      [""] = "got no declaration", ["error 'oops'"] = "oops",
      ["args.command(S, 'a')"] = "has no handler",
      [ECHO:format("INT", 1) .. " require('raft.callers').allow(S, {})"] =
        "a row in callers.allow",
      [ECHO:format("args.enum { '\\255' }", 1)] = "expected UTF%-8",
    } do
      local code, out, err = command_line.run { "stubs", "python",
        file_of(source) }
      assert.same({ 1, "" }, { code, out })
      assert.matches(text, err)
    end
  end)

  it("make a client that replaces only a generated file", function()
    local path = file_of(ECHO:format("INT", 1))
    local function write(out)
      return command_line.run { "stubs", "typescript", path, "--out", out }
    end
    paths[2] = path .. ".ts"
    assert.same({ 1, 0, 0 }, { write(path), write(paths[2]),
      (write(paths[2])) })
    assert.equal(input.read(paths[2]), (select(2, write "-")))
  end)
end)
