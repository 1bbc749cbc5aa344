-- SPDX-License-Identifier: MIT
--
-- schemas_spec.lua - the warning of a write that a schema refuses each time.

local json = require "raft.internal.support.json"
local null = require("raft").null
local sim_command = require "spec.support.sim_command"
local warnings = require "raft.internal.member.watcher.warnings"
local watched = require "spec.lua.member.watcher.watched"

local TOP = [[local args = require "raft.arguments"
require("raft.records").define(S, "rooms", { schema = {
  state = args.enum { "held", "firm" }, free = args.integer { min = 0 },
  tags = args.optional(args.list(args.string { max = 3 }, { max = 2 })) } })
function S.command:book() self.rooms:put { state = "held", free = 1 } end
]]
local LINE = 6 -- the first after TOP

local function open(body, options)
  local machine = watched.open(watched.service(TOP .. body), options)
  assert.equal("ok", machine:propose("book").status)
  return machine
end

-- Returns the notes after some commands "try", each given by its arguments.
local function notes_of(statement, calls, options)
  local machine = open("function S.command:try(a)\n" .. statement .. " end",
    options)
  for _, call in ipairs(calls) do
    machine:propose("try", call[1])
  end
  local notes = machine.handle:notes()
  machine.handle:close()
  return notes
end

local function lines_of(notes, kind)
  local lines = {}
  for _, warning in ipairs(warnings.of_all(notes)) do
    if warning.kind == (kind or "schema") then
      lines[#lines + 1] = warning.line
    end
  end
  return lines
end

local SLIPS = {
  'self.rooms:update(a, { state = "hold" })',
  'self.rooms:update(a, { stat = "held" })',
  'self.rooms:update(a, { tags = { "large" } })',
  'self.rooms:update(a, { tags = { "a", "b", "c" } })',
  'self.rooms:put { state = "held", free = a, extra = a }',
  'self.rooms:add(a, "free", -2)',
  'pcall(self.rooms.update, self.rooms, a, { state = "hold" })',
}
if debug.getinfo(1, "u").nparams then -- Lua 5.1 cannot tell an omitted argument
  table.insert(SLIPS, "self.rooms:put { free = a }")
end

-- Each row has a statement, and the argument that its schema refuses.
local PASSED_ON = {
  { "self.rooms:update(1, { state = a })", "hold" },
  { "self.rooms:update(1, { free = a })", -1 },
  { "self.rooms:update(1, { free = a })", 0 / 0 },
  { "self.rooms:update(1, { [a] = 1 })", "stat" },
  { "self.rooms:update(1, { tags = a })", { "a", "b", "c" } },
  { "self.rooms:update(1, { tags = { a.tag } })", { tag = "large" } },
  { "self.rooms:update(1, a)", { stat = 1 } },
  { "self.rooms:put(a)", { state = "held", free = 1, extra = 1 } },
  { "self.rooms:put(a)", { state = "held" } },
  { "self.rooms:put { state = a, free = 1 }", null },
  { "self.rooms:put { state = a, free = 1 }" },
  { 'self.rooms:update(1, { state = require("raft.arguments.check")'
    .. ".microseconds(a) })", "30s" },
}

describe("a write that a schema refuses", function()
  it("has a warning with its line, if no client sent the value", function()
    for _, statement in ipairs(SLIPS) do
      local notes = notes_of(statement, { { 1 } })
      assert.same({ LINE + 1 }, lines_of(notes), statement)
      assert.same({}, warnings.of(notes)) -- another run may succeed
    end
  end)

  it("has none if the value or the field came from the arguments", function()
    for _, row in ipairs(PASSED_ON) do
      local notes = notes_of(row[1], { { row[2] } })
      assert.same({}, lines_of(notes), row[1])
      assert.matches("refused%(invalid%): rooms",
        warnings.of_all(notes)[1].text)
    end
  end)

  for name, options in pairs { ["in C"] = {}, ["in Lua"] = { semantics = 5 },
    ["under semantics 6"] = { semantics = 6 } } do
    it("has none if its line succeeds in any run, " .. name, function()
      for _, start in ipairs { "", "return " } do
        local statement = start .. 'self.rooms:add(1, "free", -a)'
        local refused = notes_of(statement, { { 2 } }, options)
        assert.equal(1, #lines_of(refused))
        assert.same({}, lines_of(notes_of(statement, { { 1 }, { 2 } },
          options)))
      end
    end)
  end

  it("has none if its line succeeds late in a large command", function()
    local machine = open [[function S.command:try(n)
      for _ = 1, n do self.rooms:put { state = "held", free = 1 } end
      self.rooms:update(1, { free = n - 1 }) end]]
    assert.equal("apply_failed", machine:propose("try", 0).status)
    assert.same({ LINE + 2 }, lines_of(machine.handle:notes()))
    assert.equal("ok", machine:propose("try", 9000).status)
    assert.same({}, lines_of(machine.handle:notes()))
  end)

  it("is judged by the inner command if the client may wait", function()
    local machine = open [[function S.command:try(a)
      self.rooms:put { state = "held", fre = a }
    end
    function S.command:pass(a) self.rooms:put { free = 1, state = a } end]]
    machine:propose("line.try", { "try", 1 })
    machine:propose("line.try", { "pass" })
    assert.same({ LINE + 1 }, lines_of(machine.handle:notes()))
  end)

  it("has none at another line, after many caught errors", function()
    assert.same({}, lines_of(notes_of([[pcall(function()
      self.rooms:update(1, { free = a - 1 }) end)
      for i = 1, 20 do pcall(error, i .. "") end]], { { 0 }, { 5 } })))
  end)

  it("does not keep the refused values in the machine's memory", function()
    local machine = open([[function S.command:try() for i = 1, 200 do
      pcall(self.rooms.update, self.rooms, 1, { state = ("x"):rep(1e5) .. i })
    end end]], { memory = 16 * 1024 * 1024 })
    assert.equal("ok", machine:propose("try").status)
  end)

  it("has only the warning of an error in a timer", function()
    local machine = open [[function S.command:try() self:after("1s", "x", 1) end
      function S.timer:x() self.rooms:update(1, { state = "hold" }) end]]
    machine:propose "try"
    machine:wait()
    local notes = machine.handle:notes()
    assert.same({ {}, { LINE + 1 } }, { lines_of(notes),
      lines_of(notes, "error") })
    assert.equal(LINE + 1, warnings.refused_writes(notes)[1].line)
  end)

  it("takes the same steps with and without the watcher", function()
    local seen = {}
    for i, verb in ipairs { "watch", "unwatch" } do
      local machine = open([[require "raft.atomic"
        function S.command:try(a) ]] .. SLIPS[1] .. " end")
      machine.handle[verb](machine.handle)
      seen[i] = { machine:propose("try", 1), machine.handle:status().steps,
        machine.handle:digest(), #lines_of(machine.handle:notes()) + i }
    end
    assert.same(seen[1], seen[2])
  end)

  it("is not covered in lint and sim #slow", function()
    local command = sim_command.open()
    finally(function() command:close() end)
    command:write("s.lua", watched.service(TOP .. [[
      function S.command:try(a)
        if a == 1 then
          self.rooms:update(a, { state = "hold" })
        end
      end
      function S.commands(random)
        return random(2) == 1 and { "book" } or { "try", random(2) }
      end]]))
    for _, words in ipairs { "lint --commands 30", "sim --seed 1" } do
      local _, out = command:shell("luaraft " .. words .. " s.lua --json")
      local _, report = json.decode(out:match '\n?({[^\n]*"warnings"[^\n]*)')
      assert.equal("schema", report.warnings[1].kind)
      assert.same({ { LINE + 2, LINE + 2 } }, report.coverage.files[1].missed)
    end
  end)
end)
