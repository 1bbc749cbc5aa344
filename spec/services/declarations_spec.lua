-- SPDX-License-Identifier: MIT
--
-- What a dry run says about the handlers of two versions of a service.

local Rig = require "spec.services.rig"
local declarations = require "raft.internal.member.upgrade.checks.declarations"
local workshop = require "spec.support.workshop"

local function code_of(source)
  local machine = assert(workshop.open(Rig.file_of(
    'local args = require "raft.arguments"\n' .. source)))
  local code = machine:code()
  machine:close()
  return code
end

local function compare(old, new)
  local texts = {}
  for i, one in ipairs(declarations.compare { old = code_of(old),
    new = code_of(new) }) do
    texts[i] = ("%s %s %s: %s"):format(one.kind, one.noun, one.handler,
      one.text)
  end
  return table.concat(texts, "\n")
end

local function declared(list)
  return ('args.command(S, "f"%s) function S.command:f() end'):format(
    list == "" and "" or ", " .. list)
end

local function typed(text)
  return (text:gsub("(%l+)([({])", "args.%1%2"))
end

describe("the comparison of declarations #long", function()
  it("names handlers that no client can call any more", function()
    local old = "function S.command:f() end function S.query:g() end "
    assert.equal("removed command f: it is removed", compare(old,
      "function S.query:f() end function S.query:g() end"))
    assert.equal("removed query g: callers.allow lets nobody call it",
      compare(old, old .. 'require("raft.callers").allow(S, { f = true })'))
    assert.equal("", compare("", old))
  end)

  it("names reordered parameters, also without a declaration", function()
    local text = "reordered command f: the parameters (from, to) become"
      .. " (to, from)"
    local both = declared(typed "{ from = string() }, { to = string() }")
    assert.equal(text, compare(both,
      declared(typed "{ to = string() }, { from = string() }")))
    assert.equal(text, compare("function S.command:f(from, to) end",
      "function S.command:f(to, from) end"))
    assert.equal(text, compare(both:gsub(":f%(", "%0from, to"),
      (both:gsub(":f%(", "%0to, from"))))
    assert.equal("", compare("function S.command:f(_, a) end",
      "function S.command:f(b, _) end"))
  end)

  it("names a first declaration, and one that loses its answer", function()
    assert.matches("^narrower command f: it took any arguments",
      compare("function S.command:f() end", declared ""))
    assert.equal("answer command f: its answer is no longer declared",
      compare(declared(typed "answer(any())"), declared ""))
  end)

  it("compares the number of parameters, and not their names", function()
    local one = declared(typed "{ a = any() }")
    assert.equal("required command f: a is new and required",
      compare(declared "", one))
    assert.equal("removed command f: a is removed", compare(one, declared ""))
    assert.equal("", compare(one,
      declared(typed "{ b = any() }, { c = optional(any()) }")))
  end)

  -- A type, a type that accepts more, and the path to their difference.
  for _, row in ipairs {
    { "string{ max = 5 }", "string()", "" },
    { "integer{ min = 1 }", "integer()", "" },
    { "integer()", "number()", "" },
    { "enum{ 'a' }", "enum{ 'a', 'b' }", "" },
    { "enum{ 'a' }", "string()", "" },
    { "string{ pattern = 'a', examples = { 'a' } }", "string()", "" },
    { "boolean()", "nullable(boolean())", "" },
    { "boolean()", "optional(boolean())", "" },
    { "boolean()", "optional(boolean(), true)", "" },
    { "list(boolean())", "any()", "" },
    { "object{ b = boolean() }", "any()", "" },
    { "list(any(), { max = 1 })", "list(any())", "" },
    { "list(object{ b = integer() })", "list(object{ b = number() })", "[].b" },
    { "map(string(), integer())", "map(string(), number())", "[]" },
    { "map(enum{ 'a' }, any())", "map(string(), any())", "" },
  } do
    it("tells " .. row[1] .. " from " .. row[2], function()
      local function between(form, old, new)
        return compare(declared(typed(form:format(row[old]))),
          declared(typed(form:format(row[new]))))
      end
      assert.equal("", between("{ x = %s }", 1, 2))
      assert.equal("", between("answer(%s)", 2, 1))
      assert.matches(" x" .. row[3] .. " ", between("{ x = %s }", 2, 1), 1,
        true)
      assert.matches(" answer" .. row[3] .. " ", between("answer(%s)", 1, 2),
        1, true)
    end)
  end

  it("knows that a number cannot be written as a duration", function()
    assert.matches("^narrower", compare(declared(typed "{ x = duration() }"),
      declared(typed "{ x = number() }")))
    assert.equal("", compare(declared(typed "answer(number())"),
      declared(typed "answer(duration())")))
  end)

  it("lets an optional parameter take null, unless that meant more", function()
    local function between(old, new)
      return compare(declared(typed("{ x = " .. old .. " }")),
        declared(typed("{ x = " .. new .. " }")))
    end
    assert.equal("", between("nullable(any())", "optional(any())"))
    assert.matches("^narrower",
      between("nullable(any())", "optional(any(), 1)"))
    assert.matches("^narrower",
      between("optional(nullable(any()))", "optional(any())"))
  end)

  it("names a changed or removed default, at any depth", function()
    local function between(form, old, new)
      return compare(declared(typed(form:format(old))),
        declared(typed(form:format(new))))
    end
    assert.equal('default command f: x had the default "EUR", and now has the'
      .. ' default "USD"',
      between("{ x = optional(string(), %q) }", "EUR", "USD"))
    local nested = "list(object{ a = optional(boolean(), false) })"
    for _, new in ipairs { "any()", (nested:gsub(", false", "")) } do
      assert.matches("x[].a had the default false, and now has no default",
        between("{ x = %s }", nested, new), 1, true)
    end
    assert.matches("^default", compare(
      declared(typed "{ x = optional(any(), 1) }"),
      "function S.command:f() end"))
    assert.matches("^default",
      between("{ x = optional(list(any()), { %s }) }", "1", "1, 2"))
    assert.equal("", between("{ x = optional(duration(), %q) }", "1min", "60s"))
    assert.equal("", between("{ x = optional(object{ %s }, {}) }", "",
      "b = optional(any(), 1)"))
    assert.equal("", between("answer(optional(any(), %d))", 1, 2))
  end)

  it("lets an answer gain a field, but not lose one", function()
    local none = declared(typed "answer(object{})")
    local one = declared(typed "answer(object{ a = any() })")
    assert.equal("", compare(none, one))
    assert.equal("answer command f: answer.a is removed", compare(one, none))
  end)

  it("passes the built-in services", function()
    local code = Rig.new("raft.services").machine:code()
    assert.same({}, declarations.compare { old = code, new = code })
  end)

  it("cannot vouch for a machine that is no service", function()
    local found = declarations.compare { old = code_of "",
      new = Rig.new("raft.kv").machine:code() }
    assert.matches("needs two versions", declarations.failure(found))
  end)
end)
