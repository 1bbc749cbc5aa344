-- SPDX-License-Identifier: MIT
--
-- Counts and pages in C, which semantics 7 uses, against the Lua of semantics
-- 6.

local Rig = require "spec.services.rig"
local core = require "raft.core"
local helper = require "spec.support.helper"
local workshop = require "spec.support.workshop"

local ATOMIC = 'local steps = require("raft.atomic").steps '
local PLAIN = "local function steps() return 0 end "
local SOURCE = [[
require("raft.records").define(S, "all", { indexes = { a = { "a", "-id" },
  b = { "-b", "a" }, some = { "b", where = { a = 1 } } } })
local function selected(self, by) return self.all:by(unpack(by)) end
local function measure(self, method, by, options)
  local before = steps()
  local ok, result = pcall(function()
    local selection = selected(self, by)
    return selection[method](selection, options)
  end)
  return { steps = steps() - before, ok = ok, result = result }
end
S.command.measure = measure
function S.command:write(list, fails)
  for _, record in ipairs(list) do
    if record.a then self.all:put(record) else self.all:delete(record.id) end
  end
  assert(not fails, "fails")
end
function S.query:page(by, options)
  return selected(self, by):page(options)
end
function S.query:stored() return { self.all.rows, self.all.entries } end
]]

local function open(source, semantics, memory)
  return Rig.of(assert(workshop.open(Rig.file_of(source),
    { semantics = semantics, memory = memory })))
end

local function assert_same(expected, got, case)
  if select(2, core.encode(expected)) ~= select(2, core.encode(got)) then
    assert.same(expected, got, case)
    error("the encodings differ: " .. tostring(case))
  end
end

-- Returns the status and the whole answer, also of a refusal.
local function answer(rig, ...)
  return { rig.machine:query({ ... }, { index = rig.index, time = rig.time }) }
end

local KEYS = { 1, 1, 1, 2, 3, -1.5, 2 ^ 40, "", "x", "x\0", "é", "\255", true,
  ("long"):rep(250) }
local EXTRAS = { 0.5, -0.0, {}, core.map {}, { 1, core.null, { ["é"] = "ü" } } }

local function pick(random, list)
  return list[random:integer(1, #list)]
end

local function random_writes(random, count)
  local list = {}
  for at = 1, count do
    list[at] = { id = random:integer(1, 1500) }
    if random:integer(1, 4) > 1 then
      list[at].a, list[at].b = pick(random, KEYS), pick(random, KEYS)
      list[at].extra = pick(random, EXTRAS)
    end
  end
  return list
end

local function random_selection(random)
  local by, options = { pick(random, { "key", "a", "b", "some" }) }, {}
  for at = 2, pick(random, { 1, 1, 2, 2, 2, 3 }) do
    by[at] = pick(random, KEYS)
  end
  for _, name in ipairs { "min", "max", "above", "below" } do
    if random:integer(1, 5) == 1 then
      options[name] = pick(random, { random:integer(1, 1500),
        pick(random, KEYS), pick(random, KEYS), pick(random, EXTRAS) })
    end
  end
  options.reverse = pick(random, { true, true, false, false, core.null })
  if random:integer(1, 30) == 1 then
    options[pick(random, { "reverse", "cursor", "other" })] = "zz"
  end
  return by, options
end

-- The first rig is the oracle. Returns the result of the method.
local function compare(rigs, method, by, options)
  local slow = assert(rigs[1]:run("measure", method, by, options))
  local fast = assert(rigs[2]:run("measure", method, by, options))
  assert_same(fast, rigs[3]:run("measure", method, by, options), "restored")
  if fast.ok then -- from semantics 7 on, catching any error takes more steps
    assert(fast.steps <= slow.steps, "more steps than in Lua")
  end
  slow.steps = fast.steps
  assert_same(slow, fast, method)
  if method == "page" then
    assert_same(answer(rigs[1], "page", by, options),
      answer(rigs[2], "page", by, options), "the answer")
  end
  return fast.ok and fast.result
end

local function open_three(source)
  return { open(source, 6), open(source, 7), open(source, 7) }
end

local function run_all(rigs, ...)
  for _, rig in ipairs(rigs) do
    local _, problem = rig:run(...)
    assert(not problem or problem:find "fails$", problem)
  end
end

describe("counts and pages in C #slow", function()
  for name, head in pairs { atomic = ATOMIC, plain = PLAIN } do
    it("equal Lua in no more steps, in a service that is " .. name, function()
      local random, rigs = helper.random(), open_three(head .. SOURCE)
      local cursors = 0
      for round = 1, 100 do
        run_all(rigs, "write", random_writes(random, round < 6 and 300 or 9),
          round % 7 == 0)
        if round % 40 == 10 then
          assert(rigs[3]:restore(rigs[2]))
        elseif round == 60 then -- the new version shares the trees
          for at, rig in ipairs(rigs) do
            rig:upgrade(head .. SOURCE .. "-- 2", nil, at == 1 and 6 or 7)
          end
        end
        local by, options = random_selection(random)
        for _ = 1, 3 do
          options.limit = nil
          compare(rigs, "count", by, options)
          options.limit = pick(random, { 1, 2, 7, 31, 32, 50, 50, 1000, 1001 })
          options.cursor = (compare(rigs, "page", by, options) or {}).cursor
          if not options.cursor then
            break
          end
          cursors = cursors + 1
        end
      end
      assert(cursors > 15, cursors)
      assert_same(assert(rigs[1]:ask "stored"), rigs[2]:ask "stored")
      assert.equal(rigs[2].machine:digest(), rigs[3].machine:digest())
    end)
  end

  it("end a page at the same byte as Lua", function()
    local rigs, sizes = open_three(ATOMIC .. SOURCE), {}
    for length = 262100, 262108 do
      run_all(rigs, "write", { { id = 1, a = 1, x = ("x"):rep(262144) },
        { id = 2, a = 1, x = ("x"):rep(length), ["é"] = { "ü", "\255" } },
        { id = 3, a = 1 } })
      sizes[#compare(rigs, "page", { "key" }).records] = true
      compare(rigs, "page", { "a" })
    end
    assert.same({ true, true }, sizes)
  end)

  it("obey the limit on an answer", function()
    local rigs = open_three(ATOMIC .. SOURCE .. [[
      function S.command:stretch() -- no valid key makes so long a cursor
        local row = self.all.key.tag .. ("\0"):rep(600000)
        self.all.rows[row] = { id = 0 }
      end]])
    run_all(rigs, "write", { { id = 1, a = 1 } })
    run_all(rigs, "stretch")
    local got = answer(rigs[2], "page", { "key" }, { limit = 1 })
    assert.matches("^the answer has %d+ bytes", got[2])
    assert.same(answer(rigs[1], "page", { "key" }, { limit = 1 }), got)
  end)

  it("count any number of records in the same steps", function()
    local rig, list = open(ATOMIC .. SOURCE, 7), {}
    local empty = rig:run("measure", "count", { "a", 1 })
    for id = 1, 2000 do
      list[id] = { id = id, a = id % 2 }
    end
    rig:run("write", list)
    assert.same({ ok = true, result = 1000, steps = empty.steps },
      rig:run("measure", "count", { "a", 1 }))
  end)

  it("give ordinary tables to all code that can look at a page", function()
    local source = ATOMIC .. SOURCE .. [[
      local function page(self) return self.all:page() end
      local function kind(got) return type(got.records) end
      function S.query:read() return kind(page(self)) end
      function S.query:caught() return kind(select(2, pcall(page, self))) end
      function S.query:wrapped() return kind(coroutine.wrap(page)(self)) end
      function S.query:nested()
        return kind(self:query({ "page", { "key" } }, {}))
      end
      function S.query:direct()
        local rows = self.all.rows
        return type((require("raft.ordered")._read_page(rows, rows, "", "z",
          false, 1, "")))
      end
      function S.command:asked()
        return kind(self:query({ "page", { "key" } }, {}))
      end
    ]]
    local rig = open(source, 7)
    rig:run("write", { { id = 1, a = 1 } })
    for _, name in ipairs { "read", "caught", "wrapped", "nested", "direct" } do
      assert.equal("table", rig:ask(name), name)
    end
    assert.equal("table", rig:run "asked")
    rig = open(source .. [[
      local query = S.query
      function S:query(...) return kind(query(self, ...)) end]], 7)
    assert.equal("table", rig:ask("page", { "key" }))
  end)

  it("decode no record of a page that is the answer", function()
    local rig = open(ATOMIC .. SOURCE .. [[
      function S.query:decoded() return (self.all:page()) end]], 7, 2 ^ 23)
    local empty = {}
    for at = 1, 5000 do
      empty[at] = {}
    end
    for id = 1, 50 do -- 250 KB when encoded, and over 8 MB in Lua
      assert.same({}, { rig:run("write", { { id = id, a = 1, x = empty } }) })
    end
    assert.equal(50, #assert(rig:ask("page", { "key" })).records)
    assert.not_equal("ok", answer(rig, "decoded")[1])
  end)

  it("take any arguments, and decline for free", function()
    local source = ATOMIC .. SOURCE .. [[
      local ordered = require "raft.ordered"
      function S.command:call(name, at, choice, damage)
        local rows, entries = self.all.rows, self.all.entries
        local odd = { rows, entries, ordered.compact { 1, a = {} }, {}, "", "9",
          ("\255"):rep(5000), 0, -1, 1.5, 1000, 1001, 2 ^ 63, 0 / 0, true,
          raft.null, type }
        local list = name == "_count_range" and { entries, "", "z" }
          or { rows, entries, "", "z", choice % 2 == 0, 40, "all " }
        list[at] = odd[choice]
        local map = ({ rows, entries })[damage]
        if map then
          map[ordered.next(map)] = ({ 0, 999, -1, "x", {} })[choice % 6]
        end
        local function call(primitive, ...)
          local before = steps()
          local result, cursor = primitive(...)
          local used = steps() - before
          return { result = result, cursor = cursor, steps = used }
        end
        return call(ordered[name], unpack(list, 1, 7))
      end]]
    local random, declined, rigs = helper.random(), 0, nil
    for round = 1, 400 do
      if round % 20 == 1 then
        rigs = { open(source, 7), open(source, 7) }
        run_all(rigs, "write", random_writes(random, 60))
        assert(rigs[2]:restore(rigs[1]))
      end
      local call = { "call", pick(random, { "_count_range", "_read_page" }),
        random:integer(1, 8), random:integer(1, 18), random:integer(1, 20) }
      local got = assert(rigs[1]:apply { command = call })
      assert_same(got, rigs[2]:apply { command = call })
      if not got.result then
        declined = declined + 1
        assert.equal(0, got.steps)
      end
    end
    assert(declined > 80 and declined < 360, declined)
  end)
end)
