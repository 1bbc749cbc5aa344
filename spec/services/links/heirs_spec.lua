-- SPDX-License-Identifier: MIT
--
-- Tests which constant of new code takes the place of one of the old code, in
-- the upgrades to semantics 5 to 9 that logs have. See also renames_spec.lua.

local Rig = require "spec.services.rig"
local core = require "raft.core"
local steps = require "spec.services.links.steps"

-- Returns a service that stores the value of 'kept', and uses 'others'.
local function keeping(top, kept, others)
  return Rig.file_of(("%s function S.command:keep() self.kept = %s end"
    .. " function S.query:is_same() return self.kept == %s, %s end"):format(
    top, kept, kept, others or "nil"))
end

-- Returns whether the state has the new constant, and the dry run's warnings.
local function upgrade(old, new, from, to)
  local rig, texts = steps.open_files(old, { semantics = from or 9 }), {}
  rig:run "keep"
  steps.restart(rig)
  local shape = rig.machine:shape()
  assert(steps.upgrade(rig,
    steps.open_files(new, { semantics = to or 9 }).machine:code()))
  local _, losses = core.decode(rig.machine:shape(shape))
  for i, loss in ipairs(losses) do
    texts[i] = loss.text
  end
  steps.restart(rig)
  return { rig:ask "is_same", texts }
end

local PARTS = 'return require("raft.service").new(require "a", (require "b"))'
local OPEN = keeping("local OPEN = {}", "OPEN")
local function twin(command)
  return "do local OPEN = {} function S.command:" .. command
    .. "() return OPEN end end "
end
local TWINS = { { main = PARTS, a = OPEN, b = Rig.file_of(twin "late") },
  { main = PARTS, a = OPEN, b = Rig.file_of(twin "early") } }

local function edited(top, pattern, replacement, kept, others)
  return { { main = keeping(top, kept, others) },
    { main = keeping(top:gsub(pattern, replacement), kept, others) } }
end

local KEPT = {
  ["a namesake in another file"] = TWINS,
  ["a namesake in the same file"]
    = edited(twin "late" .. "local OPEN = {}", "late", "early", "OPEN"),
  ["a new alias"] = edited("local R = { a = {} };", ";", " S.R = R", "R.a"),
  ["a lost alias"] = edited("local R = { a = {} } local A = R.a", "= R.a", "",
    "R.a", "A"),
  ["an alias that now means another constant"]
    = edited("local R = { a = {}, b = {} } local DEFAULT = R.a", "R.a", "R.b",
      "R.a", "DEFAULT"),
  ["the removal of the constant that its new alias has meant"] = edited(
    "local R = { b = { 2 }, a = { 1 } } local DEFAULT = R.a", ", a.*",
    "} local DEFAULT = R.b", "R.b", "DEFAULT"),
  ["an alias that replaces its own"] = edited(
    "local R = { a = {}, b = {} } local NOW, LATER = R.a, R.b", "R.a, ", "",
    "R.b", "NOW, LATER"),
  ["an alias that now means another item of a list"] = edited(
    "local L = { {}, {} } local DEFAULT = L[1]", "1", "2", "L[1]", "DEFAULT"),
  ["a new item before it in a list"] = edited(
    "local R = { a = {} } local ALL = { R.a }", "R.a", "{}, R.a", "R.a", "ALL"),
  ["another order of a list"] = edited("local A, B = {}, {} S.ALL = { A, B }",
    "{ A, B }", "{ B, A }", "A", "B"),
  ["the removal of the item before it in a list"] = edited(
    "local A, B = { x = {} }, { x = {} } S.ALL = { A, B, { x = {} } }",
    "A, B = %b{}(.*)A,", "A, B = nil%1", "B", "A"),
  ["a NaN in it"] = edited("local C = { 0 / 0 }", "$", " ", "C"),
  ["a move to another file"] = { { main = OPEN },
    { main = keeping('local get = require "a"', "get()"),
      a = "local OPEN = {} return function() return OPEN end" } },
}

describe("an upgrade", function()
  for name, case in require("raft.ordered").pairs(KEPT) do
    it("keeps a constant in spite of " .. name, function()
      assert.same({ true, {} }, (upgrade(case[1], case[2], 5, 5)))
      assert.same({ true, {} }, (upgrade(case[1], case[2], 4, 5)))
      assert.same({ true, {} }, (upgrade(case[1], case[2], 5, 4)))
    end)
  end

  it("within semantics 4 has the result that logs expect", function()
    assert.same({ false, {} }, (upgrade(TWINS[1], TWINS[2], 4, 4)))
  end)

  it("does not put another constant in place of a removed one", function()
    for old, new in pairs { ["{ A, B }"] = "{ B }", A = "B" } do
      assert.same({ false,
        { "state.kept is the constant A, and becomes a copy of it" } }, upgrade(
        { main = keeping("local A, B = {}, {} S.ALL = " .. old, "A", "B") },
        { main = keeping("local B = {} S.ALL = " .. new, "B") }))
    end
  end)

  it("does not put the next of a list in place of a removed one", function()
    local case = edited("local R = { b = {}, a = {} } S.ALL = { R.a, R.b, {} }",
      ", a = {}(.*)R.a,", "%1", "S.ALL[1]", "R")
    assert.same({ false,
      { "state.kept is the constant R.a, and becomes a copy of it" } },
      upgrade(case[1], case[2]))
  end)

  it("takes the first if two constants could be the old one", function()
    local case = edited("local A = {} local B = A", "= A", "= {}", "A", "B")
    assert.same({ true, {} }, upgrade(case[1], case[2]))
  end)

  it("does not guess between namesakes that have both moved", function()
    local main = PARTS:gsub('"a"', '"c"'):gsub('"b"', '"d"')
    local function part(command)
      return keeping("local OPEN = {}", "OPEN"):gsub(":keep", ":" .. command)
        :gsub(":is_same", ":is_" .. command)
    end
    assert.matches("becomes a copy", upgrade(TWINS[1],
      { main = main, c = part "c", d = part "d" })[2][1])
  end)

  it("needs no memory of the machine to search for constants", function()
    local files = { main = keeping(
      "local T = {} for i = 1, 15000 do T[i] = {} end", "T[7]") }
    local rig = steps.open_files(files, { semantics = 4, memory = 6 * 2 ^ 20 })
    rig:run "keep"
    assert.is_true(rig:ask "is_same")
  end)

  it("does not count the search for constants as instructions #slow", function()
    local rig = steps.open_files({ main = keeping(
      "local T = {} for i = 1, 5000 do T[i] = { {} } end", "T[7]") },
      { instructions = 200000 })
    rig:run "keep"
    assert(steps.upgrade(rig, rig.machine:code()))
    assert.is_true(rig:ask "is_same")
  end)
end)

describe("a repair that gives a constant a shorter name", function()
  it("keeps that constant, and those in it", function()
    local case = edited("local R = { a = { { x = {} } } } local A = R.a",
      "= R.a", "", "R.a[1].x", "A")
    local rig, repaired = steps.open_files(case[2]), steps.open_files(case[1])
    rig:run "keep"
    assert(repaired:restore(rig))
    assert.is_true(repaired:ask "is_same")
  end)
end)
