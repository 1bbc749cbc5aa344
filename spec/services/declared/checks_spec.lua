-- SPDX-License-Identifier: MIT
--
-- raft.arguments: what a declared handler gets, and what is refused.

local Rig = require "spec.services.rig"
local core = require "raft.core"
local json = require "raft.internal.support.json"
local version = require "raft.internal.member.upgrade.version"

local ARGS = 'local args = require "raft.arguments"\n'

local function open(source)
  return assert(Rig.new(ARGS .. source))
end

local function echo(wanted, head)
  return open(([[%s args.query(S, "echo", { x = %s })
    function S.query:echo(x) return x end]]):format(head or "", wanted))
end

-- Returns what the handler gets, as JSON, or the message of 'invalid'.
local function ask(rig, ...)
  local status, value = rig.machine:query { "echo", ... }
  if status == "ok" then
    return json.encode(value)
  end
  return assert(value:match "^refused%(invalid%): (.*)", value)
end

describe("an object whose table of fields changes later", function()
  local HEAD = [[local fields = { text = args.optional(args.string(), "x") }
    local POST = args.object(fields) ]]

  it("refuses a field that was added", function()
    local rig = echo("POST", HEAD .. "fields.tag = args.string()")
    assert.equal('{"text":"a"}', ask(rig, { text = "a", tag = core.null }))
    for _, post in ipairs { { text = "a", tag = "b" }, { tag = "b" } } do
      assert.equal("x.tag: expected one of the fields text", ask(rig, post))
    end
  end)

  it("obeys a field that was replaced", function()
    local rig = echo("POST", HEAD .. "fields.text = args.integer()")
    assert.equal('{"text":1}', ask(rig, { text = 1 }))
  end)

  it("may be used twice in one type", function()
    local rig = echo("args.object { a = POST, b = POST }", HEAD)
    assert.equal('{"a":{"text":"x"},"b":{"text":"x"}}',
      ask(rig, { a = {}, b = {} }))
  end)
end)

describe("the declared type", function()
  it("duration has a default bound that self:at accepts", function()
    assert.is_true(open([[local LONGEST = args.duration().max
      function S.timer:ring() end
      function S.command:set()
        self:at(self:time(LONGEST), "ring")
        return true
      end]]):run "set")
  end)

  -- 'gives' has pairs of what is sent and what arrives.
  for _, row in ipairs {
    { "args.string { min = 1, max = 3 }", takes = '"a" "007"',
      refuses = '"" "abcd" 7 null [] true' },
    { 'args.string { pattern = "%l+", examples = { "a" } }', takes = '"ab"',
      refuses = '"1a" "a1" ""' },
    { 'args.string { pattern = "^%d%$$", examples = { "1$" } }', takes = '"2$"',
      refuses = '"2" "2$$"' },
    { "args.integer()", takes = "0 9007199254740991", gives = "5.0 5",
      refuses = '-1 1.5 "5" 1e300' },
    { "args.number { min = -0.5, max = 2 }", takes = "-0.5 0 2",
      refuses = '-0.75 2.5 "1"' },
    { 'args.duration { min = "1s", max = 6e7 }',
      gives = '"1min" 60000000', refuses = '"61s" 0 1000000 "soon" []' },
    { "args.boolean()", takes = "true false", refuses = '0 "true" null' },
    { 'args.enum { "a", 2 }', takes = '"a" 2', refuses = '"2" false' },
    { "args.list(args.boolean(), { max = 2 })", takes = "[] [false,true]",
      gives = "{} []", refuses = '[true,true,true] [null,true] {"a":true} 1' },
    { "args.object { a = args.optional(args.boolean()) }",
      takes = '{} {"a":false}', gives = '[] {} {"a":null,"b":null} {}',
      refuses = '[true] [null] {"b":1} {"a":1} "a"' },
    { "args.optional(args.boolean(), true)", takes = "false",
      gives = "null true", refuses = "1" },
    { "args.optional(args.boolean(), false)", gives = "null false" },
    { "args.any()", takes = 'false [[],{}] "a"',
      gives = '[{"a":{"b":null}}] [{"a":{}}]', refuses = 'null {"a":[null]}' },
  } do
    it(row[1] .. " takes only its values", function()
      local rig, atomic = echo(row[1]), echo(row[1], 'require "raft.atomic"')
      local function send(text)
        local _, value = assert(json.decode(text))
        assert.equal(ask(rig, value), ask(atomic, value))
        return ask(rig, value)
      end
      for text in (row.takes or ""):gmatch "%S+" do
        assert.equal(text, send(text))
      end
      for text, arrived in (row.gives or ""):gmatch "(%S+) (%S+)" do
        assert.equal(arrived, send(text))
      end
      for text in (row.refuses or ""):gmatch "%S+" do
        assert.matches("^x%S*: expected ", send(text))
      end
    end)
  end
end)

describe("the refusal of a declared handler", function()
  it("has the path of a wrong, missing or surplus value", function()
    local rig = echo "args.list(args.object { n = args.number { max = 9 } })"
    local wrong = "x[2].n: expected a number from 0 to 9, got "
    assert.equal(wrong .. "nan", ask(rig, { { n = 1 }, { n = 0 / 0 } }))
    assert.equal(wrong .. "nothing", ask(rig, { { n = 1 }, {} }))
    assert.equal("x[1].m: expected one of the fields n",
      ask(rig, { { m = 1 } }))
    assert.equal("argument 3: expected nothing, got false",
      ask(rig, {}, core.null, false))
  end)

  it("covers more arguments than any handler can take", function()
    assert.equal("echo: expected at most 7 arguments",
      ask(echo "args.integer()", 1, 2, 3, 4, 5, 6, 7, 8))
  end)

  it("comes for any value with over 32 nested tables", function()
    local rig, value = echo "args.any()", {}
    for _ = 2, 32 do
      value = { value }
    end
    assert.same(value, (rig:ask("echo", value)))
    assert.same({ nil, "too_large" }, { rig:ask("echo", { value }) })
  end)

  it("is short and printable for any value or key", function()
    local rig = echo "args.object { n = args.integer() }"
    for _, text in ipairs { ("x"):rep(500000), '\27[2J\n"\0\255%s' } do
      for _, value in ipairs { { n = text }, { [text] = 1 } } do
        assert.matches("^x[ -~]+$", ask(rig, value))
        assert.is_true(#ask(rig, value) < 120)
      end
    end
  end)
end)

describe("a declaration", function()
  local GATE = [[
    function S:init() self.is_open = false end
    function S.command:open() self.is_open = true self:wake "gate" end
    args.command(S, "pass", { how = args.object {
      force = args.optional(args.boolean()), ttl = args.duration() } })
    function S.ready:pass(how)
      return how.force or self.is_open and how.ttl == 2000000, "gate"
    end
    service.retry_after(S.ready.pass, function(_, how) return how.ttl + 0 end)
    function S.command:pass(how) return how end
    args.query(S, "pass", { n = args.integer() })
    function S.query:pass(n) return n end]]
  local PASS = { "pass", { force = core.null, ttl = "2s" } }

  it("serves guards and waiters, also after a restart", function()
    local old, rig = open(GATE), open(GATE)
    assert.same({ nil, "not_ready" }, { old:run(PASS[1], PASS[2]) })
    assert.is_false(old:ask("ready", PASS))
    assert.same({ nil, "invalid" }, { old:ask("ready", { "pass", 1 }) })
    assert.same({ nil, "invalid" }, { old:run("line.try", { "pass", 1 }) })
    assert.equal(1, old:ask("pass", 1))
    local ticket = old:run("line.try", PASS).ticket
    assert(rig:restore(old))
    assert.is_false(rig:ask("line.turn", ticket))
    rig:run "open"
    assert.is_true(rig:ask("line.turn", ticket))
    assert.same({ result = { ttl = 2e6 } }, rig:run("line.try", PASS, ticket))
  end)

  it("applies to the waiters of an earlier version", function()
    local rig = open(GATE)
    local ticket = rig:run("line.try", PASS).ticket
    rig:upgrade(ARGS .. GATE:gsub("duration%(%)", 'duration { max = "1s" }'))
    assert.is_true(rig:ask("line.turn", ticket))
    assert.same({ nil, "invalid" }, { rig:run("line.try", PASS, ticket) })
  end)

  it("takes equal steps whatever durations it has seen", function()
    local rig = open [[local atomic = require "raft.atomic"
      function S.command:set(ttl)
        args.check(args.duration(), ttl)
        return atomic.steps()
      end]]
    local steps = assert(rig:run("set", 3000))
    assert.equal(assert(rig:run("set", "3ms")), rig:run("set", "3ms"))
    assert.equal(steps, rig:run("set", 3000))
  end)

  it("leaves other handlers and direct calls alone", function()
    local rig = open [[
      function S.command:inner(n) return n end
      args.command(S, "inner", { n = args.integer() })
      S.command.alias = S.command.inner
      function S.command:outer(n) return S.command.inner(self, n) end
      function S.command:own(n) return args.check(args.integer(), n, "n") end]]
    assert.same({ nil, "invalid" }, { rig:run("inner", -1) })
    assert.same({ a = -1 }, rig:run("alias", { a = -1 }))
    assert.equal(-1, rig:run("outer", -1))
    assert.same({ nil, "invalid" }, { rig:run("own", -1) })
  end)

  it("copies a default, and passes arguments after a missing one", function()
    local rig = open [[
      local N = { n = args.optional(args.integer()) }
      args.command(S, "add", N, N, N, N, N, N,
        { list = args.optional(args.list(args.integer()), { 1 }) })
      function S.command:add(_, _, _, _, _, _, list)
        table.insert(list, 2)
        return list
      end]]
    assert.same({ { 1, 2 }, { 1, 2 } }, { rig:run "add", rig:run "add" })
  end)

  it("goes with a part's handler, and gives way with it", function()
    local rig = open [[
      for _, name in ipairs { "kept", "replaced" } do
        args.command(S, name, { n = args.integer() })
        S.command[name] = function() return name end
        service.default(S.command, name)
      end
      S = service.new(S, service.new(S))
      function S.command:replaced(text) return text end]]
    assert.same({ nil, "invalid" }, { rig:run("kept", "a") })
    assert.equal("a", rig:run("replaced", "a"))
  end)

  it("stores its module only where it is used", function()
    for head, count in pairs { [ARGS] = 3, [""] = 0 } do
      local found = 0
      for name in pairs(version.decode(Rig.new(head).machine:code()).sources) do
        if name:find "^raft" and not name:find "^raft%.service" then
          assert.matches("^raft%.arguments", name)
          found = found + 1
        end
      end
      assert.equal(count, found)
    end
  end)

  for _, row in ipairs {
    { 'args.command(S, "x")', "command.x is declared, but has no handler" },
    { 'function S.command.x() end args.command(S, "x") args.command(S, "x")',
      "declared twice" },
    { 'function S.init() args.command(S, "x") end', ":4: .*top of a file" },
    { 'args.command(S, "x", args.string())', ":4: .*one { name = type }" },
    { 'args.command(S, "x", { a = args.string })', ":4: .*a type such as" },
    { 'function S.command.x() end args.command(S, "x", { a = args.list('
      .. 'args.object { id = args.integer { from = "y" } }) })',
      'command.x: expected a command as from, got "y"' },
    { 'local f = {} local T = args.object(f) f.kids = args.list(T)'
      .. ' function S.command.x() end args.command(S, "x", { a = T })',
      "command.x: a type cannot contain itself" },
    { 'local f = {} f.next = args.optional(args.object(f))'
      .. ' require("raft.records").define(S, "x", { schema = f })',
      "schema.next: a type cannot contain itself" },
    { "args.string { maximum = 1 }", ":4: .*one of the options" },
    { 'args.string { pattern = "a" }', ":4: .*examples" },
    { "args.integer { min = 2, max = 1 }", ":4: .*a max of at least min" },
    { "args.integer { examples = { -1 } }", ":4: .*as an example" },
    { 'args.optional(args.integer(), "a")', ":4: .*as the default" },
    { "args.list(args.optional(args.any()))", ":4: .*cannot be optional" },
  } do
    it("is refused: " .. row[1], function()
      assert.matches(row[2], (select(2, Rig.new(ARGS .. row[1]))))
    end)
  end
end)
