-- SPDX-License-Identifier: MIT
--
-- What a stored class, function or constant is after an upgrade, and what the
-- upgrade asks if its rule does not say.

local Rig = require "spec.services.rig"
local core = require "raft.core"
local ordered = require "raft.ordered"
local steps = require "spec.services.links.steps"
local version = require "raft.internal.member.upgrade.version"
local workshop = require "spec.support.workshop"

-- Returns a service that stores 'kept', and compares that with 'wanted'.
local function keeping(top, kept, others, wanted)
  return Rig.file_of(([[%s
    function S.command:keep() self.kept = %s end
    function S.query:is_same() return self.kept == %s, %s end]]):format(top,
    kept, wanted or kept, others or "nil"))
end

local function open(text, given)
  local rig = steps.open_file(text, given)
  rig:run "keep"
  return rig
end

local function edited(text, pattern, replacement)
  local new, count = text:gsub(pattern, replacement)
  assert(count > 0, pattern)
  return new
end

-- Returns the open questions, each as "OLD: CANDIDATE CANDIDATE".
local function asked(...)
  local hash, message, questions = steps.rename(...)
  assert.is_nil(hash)
  local lines = {}
  for at, question in ipairs(assert(questions, message)) do
    lines[at] = question.name .. ":"
    for _, candidate in ipairs(question.candidates) do
      lines[at] = lines[at] .. " " .. candidate.name
    end
  end
  return lines, questions
end

local function refusal(...)
  local hash, message = steps.rename(...)
  assert.is_nil(hash)
  return message
end

local function lost(rig, ...)
  local shape = rig.machine:shape()
  assert(steps.rename(rig, ...))
  return version.decode(assert(rig.machine:shape(shape)))
end

local PLANS = [[local PLANS = {
  { name = "basic", price = function() return 1 end },
  { name = "pro", price = function() return 5 end },
}]]
local FREE = '%0\n{ name = "free", price = function() return 0 end },'
local RULES = [[local function half(n) return n / 2 end
local RULES = {
  function() return half(1) end,
  function() return half(2) end,
}]]

describe("an upgrade finds without a question", function()
  for name, case in ordered.pairs {
    ["an item that has moved"] = { PLANS, "PLANS[2]", "PLANS = {", FREE,
      "PLANS[3]" },
    ["an item with an edited function"] = { PLANS, "PLANS[2]", "5", "6" },
    ["an edited function that only its list names"] = { [[
      local function a() return 1 end
      local function b() return 2 end
      local T = { a, b }]], "T[2]", "return 2", "return 3" },
    ["a class in a list, with an edited method"] = { [[local A, B = {}, {}
      function A.run() return 1 end
      function B.run() return 2 end
      local T = { A, B }]], "T[2]", "return 2", "return 3" },
    ["one of equal items, in a list that is unchanged"] = {
      "local L = { {}, {} }", "L[2]", "$", " local other = 1" },
    ["a function that has moved in its list"] = { RULES, "RULES[2]",
      "RULES = {", "%0\nfunction() end,", "RULES[3]" },
    ["one that calls an edited function"] = { RULES, "RULES[2]", "/ 2", "/ 3" },
    ["a key that has moved in its set"] = {
      'local SET = { [{ is = "a" }] = true }', "next(SET)", "SET = {",
      '%0 [{ is = "new" }] = true,', "next(SET, (next(SET)))" },
    ["a closure by its upvalue"] = { [[local function times(n)
      return function(x) return n * x end end
      local L = { times(2), times(3) }]], "L[1]", "L = {", "%0 times(1),",
      "L[2]" },
    ["a named item that is edited"] = { [[local function f() return 1 end
      S.all = { f }]], "f", "1", "2" },
    ["a class that gains an alias"] = { "local Z = {}", "Z", "$", " S.A = Z" },
    ["a variable that gains a namesake"] = { "local T = {}", "T", "^",
      "do local T = {} function S.query:t() return T end end " },
    ["a constant of a part, behind a new one"] = { [[local Part = service.new()
      function Part.query:a() return 1 end
      Part.OPEN = {} S = service.new(Part)]], "Part.OPEN",
      "1(.*)%(Part%)", "2%1(service.new(), Part)" },
  } do
    it(name, function()
      local rig = open(keeping(case[1], case[2]))
      assert(steps.rename(rig,
        keeping(edited(case[1], case[3], case[4]), case[5] or case[2])))
      steps.restart(rig)
      assert.is_true(rig:ask "is_same")
    end)
  end

  it("what loses a variable because a function no longer uses it", function()
    local top = "local A = {} local by = { a = A }"
    local rig = open(keeping(top, "by.a", "A"))
    assert(steps.rename(rig, keeping(top, "by.a")))
    assert.is_true(rig:ask "is_same")
  end)

  it("an item by its position, if the text is the same", function()
    local text = keeping("local L = { {}, {} }", "L[2]")
    for _, semantics in ipairs { 5, 9 } do
      local old = version.decode(open(text, { semantics = semantics })
        .machine:code())
      old.sources["raft.service"] = old.sources["raft.service"] .. "-- older"
      local rig = Rig.of(assert(core.machine_open({ machine = "raft.kv" },
        version.encode(old))))
      rig.number = 1
      rig:run "keep"
      assert(steps.rename(rig, text))
      assert(steps.rename(rig, text, nil, { machine_options = { n = 1 } }))
      assert.is_true(rig:ask "is_same")
    end
  end)
end)

describe("an upgrade asks about", function()
  for name, case in ordered.pairs {
    ["a renamed function"] = { "local function f() end", "f", "f%(", "g(", "g",
      "f(): g()" },
    ["an alias with a new meaning"] = { "local A, B = {}, {} S.x, S.b = A, B",
      "A", "= A, B", "= B, B", "A", "A: A (machine).b" },
    ["an item with nothing but a position"] = { "local L = { {}, {} }", "L[2]",
      "L = {", "%0 {},", "L[3]", "L[2]: L[2] L[1] L[3]" },
    ["a key with nothing but a position"] = { "local SET = { [{}] = 1 }",
      "next(SET)", "SET = {", "%0 [{}] = 2,", "next(SET, (next(SET)))",
      "SET(key)1: SET(key)1 SET(key)2" },
    ["one of two equal items"] = { "local L = { { 1 }, { 1 } }", "L[2]",
      ", { 1 }", "", "L[1]", "L[2]: L[1]" },
    ["an item that is edited and moved"] = { PLANS, "PLANS[2]",
      "PLANS = {(.*)5", "PLANS = { {},%1 6", "PLANS[3]",
      "PLANS[2]: PLANS[3] PLANS[2] PLANS[1]" },
    ["an item whose label another one takes"] = {
      'local L = {\n{ is = "new", f = function() return 1 end },\n}', "L[1]",
      '{ is = "new"', '%0, f = function() end },\n{ is = "old"', "L[2]",
      "L[1]: L[1] L[2]" },
    ["a value behind a key that is an item"] = {
      'local K = { {}, {} } local by = { [K[1]] = { 1 }, [K[2]] = {} }',
      "(K and by[K[1]])", "{ 1 }", "{ 2 }", "(K and by[K[1]])",
      "by[(K[1])]: by[(K[1])]" },
    ["a class that is also another's metatable"] = {
      "local A, B = {}, {} S.sub = setmetatable({}, A) local X = A", "X",
      "X = A", "X = B", "getmetatable(X and S.sub)", "X: S.sub(metatable) X" },
    ["a constant with other contents"] = { 'local OPEN = { label = "opne" }',
      "OPEN", "opne", "open", "OPEN", "OPEN: OPEN" },
  } do
    it(name, function()
      local rig = open(keeping(case[1], case[2]))
      local new = keeping(edited(case[1], case[3], case[4]), case[5])
      local lines, questions = asked(rig, new)
      assert.same({ case[6] }, lines)
      local answer = ({ g = "g()", ["(K and by[K[1]])"] = "by[(K[1])]",
        ["next(SET, (next(SET)))"] = "SET(key)2",
        ["getmetatable(X and S.sub)"] = "S.sub(metatable)" })[case[5]]
      assert(steps.rename(rig, new,
        { [questions[1].name] = answer or case[5] }))
      steps.restart(rig)
      assert.is_true(rig:ask "is_same")
    end)
  end

  it("an item that has swapped its parts with another", function()
    local list =
      'local L = { { at = "l", a = { %d } }, { at = "r", a = { %d } } }'
    assert.equal("L[1]: L[1] L[2]", asked(open(keeping(list:format(1, 2),
      "L[1]")), keeping(list:format(2, 1), "L[1]"))[1])
  end)

  it("a name that is lost while an alias moves", function()
    local rig = open(keeping("local A, B = {}, {} local X = A", "A", "B, X"))
    assert.same({ "A: B C" }, (asked(rig,
      keeping("local C, B = {}, {} local X = B", "C", "B, X"))))
  end)

  it("a field of such an alias, although its other name agrees", function()
    local top = "local by = { a = { x = {} }, b = { x = {} } }"
      .. " local ONE = by.%s local X = ONE.x"
    local rig = open(keeping(top:format "a", "X", "by, ONE"))
    assert.matches("^X:",
      asked(rig, keeping(top:format "b", "X", "by, ONE"))[1])
  end)

  it("the table whose fields the state holds, and only once", function()
    local old = keeping("local IS = { a = {}, b = {} }", "{ IS.a, IS.b }",
      nil, "nil or self.kept[2] == IS.b")
    local rig, new = open(old), old:gsub("IS", "STATUS")
    assert.same({ "IS: STATUS" }, (asked(rig, new)))
    assert.same({}, lost(rig, new, { IS = "STATUS" }))
    assert.is_true(rig:ask "is_same")
  end)

  it("a position among the options, if those change", function()
    local text = keeping("function S:init(o) self.plan = o.plans[2] end", "1")
    local rig = open(text, { options = { plans = { { 1 }, { 1 } } } })
    assert.matches("^options.plans%[2%]:", asked(rig, text, nil,
      { machine_options = { plans = { { 1 }, { 1 }, { 1 } } } })[1])
  end)

  it("a constant of a service without rollback", function()
    local old = workshop.NO_ROLLBACK .. keeping("local OPEN = {}", "OPEN")
    local rig, new = open(old), old:gsub("OPEN", "NEW")
    assert.same({ "OPEN: NEW" }, (asked(rig, new)))
    assert(steps.rename(rig, new, { OPEN = "NEW" }))
    assert.is_true(rig:ask "is_same")
  end)

  it("everything at once, in words, and before migrate runs", function()
    local old = keeping(PLANS .. "\nlocal Cat = {} local function f() end",
      "{ PLANS[2], setmetatable({}, Cat), f }")
    local new = old:gsub("Cat", "Dog"):gsub("%f[%w]f%f[%W]", "g")
      :gsub('"pro"', '"max"')
      :gsub("return S$", "function S:migrate() error 'ran' end %0")
    local lines, questions = asked(open(old), new)
    assert.same({ "Cat: Dog", "PLANS[2]: PLANS[2]", "f(): g()" }, lines)
    assert.same({ name = "PLANS[2]", text = '{ name = "pro" }', kind = "table",
      cause = "names",
      candidates = { { name = "PLANS[2]", text = '{ name = "max" }' } } },
      questions[2])
    assert.matches("^the state holds Cat and 2 more, .* %-%-rename OLD",
      refusal(open(old), new))
  end)

  it("each item of a long list, but with candidates only for 20", function()
    local items, kept = {}, {}
    for at = 1, 25 do
      items[at], kept[at] = "{ price = " .. at .. " }", "PLANS[" .. at .. "]"
    end
    local old = keeping("local PLANS = { " .. table.concat(items, ", ") .. " }",
      "{ " .. table.concat(kept, ", ") .. " }")
    local _, questions = asked(open(old), (old:gsub("price = ", "price = -")))
    assert.equal(25, #questions)
    for at, question in ipairs(questions) do
      assert.equal(at <= 20, question.candidates[1] ~= nil)
    end
  end)
end)

describe("an answer", function()
  local OLD = keeping("local A, B = { 1 }, { 2 }", "A", "B")
  local SWAPPED = keeping("local A, B = { 2 }, { 1 }", "B", "A")

  it("of nil leaves a copy, which is then no loss", function()
    local rig = open(OLD)
    assert.same({}, lost(rig, SWAPPED, { A = "nil" }))
    assert.is_false(rig:ask "is_same")
  end)

  it("of nil holds for the fields of a table too", function()
    local rig = open(keeping("local IS = { a = {} }", "IS.a"))
    assert.same({}, lost(rig, keeping("", "nil"), { IS = "nil" }))
  end)

  it("to reset a changed constant leaves no loss either", function()
    local old = keeping("local T = {} function S.command:set() T.n = 1 end",
      "T")
    local rig = open(old)
    rig:run "set"
    assert.same({}, lost(rig, old .. " -- an edit", nil,
      { variables = { T = "reset" } }))
  end)

  it("of nil for a function or a class needs migrate, and no more", function()
    local old = keeping("local C = {} local function f() end",
      "setmetatable({ f = f }, C)")
    local answers = { ["f()"] = "nil", C = "nil" }
    assert.matches("keep that name, or define migrate",
      refusal(open(old), keeping("", "nil"), answers))
    local rig = open(old)
    assert.same({}, lost(rig, keeping(
      "function S:migrate(image) self:restore(image) end", "nil", nil,
      "nil or not (self.kept.f or getmetatable(self.kept))"), answers))
    assert.is_true(rig:ask "is_same")
  end)

  it("holds for one upgrade", function()
    local rig = open(edited(OLD, "self.kept = A", "self.other = B %0"))
    local answers = { A = "B", B = "A" }
    assert(steps.rename(rig, SWAPPED, answers))
    assert.same(answers, version.decode(rig.machine:code()).renames)
    assert(steps.upgrade(rig, rig.machine:code())) -- as for other limits
    assert(steps.rename(rig, SWAPPED .. " -- an edit"))
    assert.is_nil(version.decode(rig.machine:code()).renames)
    assert.is_true(rig:ask "is_same")
  end)

  it("can be given in a unit test", function()
    local old, new = workshop.write(OLD), workshop.write(SWAPPED)
    local unit = require("raft").unit(old)
    unit:propose { "keep" }
    assert.error_matches(function() unit:upgrade(new) end, "holds A, which")
    unit:upgrade(new, { renames = { A = "B" } })
    assert.is_true((select(2, unit:query { "is_same" })))
    unit:close()
    os.remove(old)
    os.remove(new)
  end)

  it("does no harm while the state does not hold its thing", function()
    assert(steps.rename(steps.open_file(OLD), SWAPPED, { A = "B" }))
  end)

  it("is refused if nothing asks for it, or if it names nothing", function()
    assert.matches("no question about A;",
      refusal(open(OLD), OLD .. " -- an edit", { A = "B" }))
    assert.matches("about the active version, got C",
      refusal(open(OLD), SWAPPED, { A = "B", C = "B" }))
    assert.matches("a table that the new code uses, got C",
      refusal(open(OLD), SWAPPED, { A = "C" }))
  end)
end)
