-- SPDX-License-Identifier: MIT
--
-- Tests how luaraft state finds a path in a machine, and how it writes values.

local core = require "raft.core"
local json = require "raft.internal.support.json"
local path = require "raft.internal.member.state.path"
local shown = require "raft.internal.member.state.shown"
local text = require "raft.internal.member.state.text"
local version = require "raft.internal.member.upgrade.version"
local workshop = require "spec.support.workshop"

local machine, index

local function open(source, options)
  machine, index = assert(workshop.open(source, options)), 0
end

-- Opens a machine whose snapshot is the value of a Lua expression.
local function holding(expression, top)
  open(([[%s
    local M = {}
    M.__index = M
    function M.new() return setmetatable({ held = %s }, M) end
    function M:apply() end
    function M:snapshot() return self.held end
    return M]]):format(top or "", expression))
end

local function ask(at, question)
  question.steps = assert(path.parse(at))
  return version.decode(assert(machine:look(version.encode(question))))
end

-- Returns the JSON of a path, or why there is none; and the whole answer.
local function look(at, limit)
  local answer = ask(at, { as_shown = true, limit = limit, explains = true })
  if answer.mistake then
    return answer.mistake, answer
  end
  return text.line(select(2, assert(core.decode(answer.bytes)))), answer
end

local function printed(value, print)
  local parts, pages = {}, 1
  local printer = { out = function (piece) parts[#parts + 1] = piece end }
  function printer.rest(number)
    pages = pages + 1
    return version.decode(ask(nil, { rest = number }).bytes)
  end
  (print or text.print)(printer, value)
  return table.concat(parts), pages
end

local function apply(entry)
  index = index + 1
  entry.index, entry.time = index, 1e15 + index * 1e6
  return assert(machine:apply { entry })[1]
end

after_each(function ()
  if machine then
    machine:close()
    machine = nil
  end
end)

describe("a path", function ()
  it("finds number keys, strings like numbers, and keys with dots", function ()
    holding [[{ orders = { [17] = "number", ["17"] = "string", ["18"] = 18,
      ["017"] = 17, [-1] = false }, ["a.b"] = { ['"\255'] = 1 } }]]
    assert.equal('"number"', (look "orders.17"))
    assert.equal(2, select(2, look "orders.17").ambiguous)
    assert.equal('"number"', (look "orders[17]"))
    assert.equal('"string"', (look 'orders["17"]'))
    assert.equal('"string"', (look '.orders."17"'))
    assert.equal('"string"', (look { "orders", "17" }))
    assert.equal("18", (look "orders.18"))
    assert.equal("17", (look "orders.017"))
    assert.equal("false", (look "orders.-1"))
    assert.equal("1", (look [=[["a.b"]["\"\xff"]]=]))
  end)

  it("that is wrong names the keys, as they must be typed", function ()
    holding [[{ hosts = { 1, ["2"] = 1, ["a.b"] = 1, ["\27"] = 1, z = {} } }]]
    assert.equal(
      'hosts has no key a; its keys: ["a.b"], 1, ["\\x1B"], ["2"], z',
      (look "hosts.a.b"))
    assert.equal("the state has no key host; its keys: hosts", (look "host"))
    assert.equal("hosts.1 has no key x; it is a number", (look "hosts.1.x"))
    assert.equal("hosts.z has no key x; it is empty", (look "hosts.z.x"))
  end)

  it("can name any key in the way that a message does", function ()
    for _, key in ipairs { 0, -3, 1.5, 2 ^ 52, true, false, "", "17", "a b",
      "a.b", "[1]", '"', "\\", "\0\n\t\255", "\194\155", "é", "]" } do
      local steps = assert(path.parse(path.key_text(key)))
      assert.same({ key, 1 }, { steps[1][1], #steps })
    end
  end)

  it("is refused if it is malformed", function ()
    for _, wrong in ipairs { "a..b", "a.", "a[", "a[b]", 'a["b]', 'a["b"]c',
      '"\\n"', "a[]" } do
      assert.matches("^expected a path", (select(2, path.parse(wrong))))
    end
  end)
end)

describe("the JSON of a state", function ()
  it("tells all keys and values apart", function ()
    holding [[{ [1] = 0 / 0, ["1"] = -1 / 0, ["[1]"] = "\255", ["$more"] = {},
      ["\254"] = raft.map {}, list = { raft.null, 0.5 } }]]
    assert.equal('{"[1]":{"$number":"nan"},"1":{"$number":"-inf"},'
      .. [=["[\"$more\"]":[],"[\"[1]\"]":{"$bytes":"ff"},"[\"\\xFE\"]":{},]=]
      .. '"list":[null,0.5]}', (look()))
  end)

  it("has no control characters", function ()
    holding [[{ ["\27[2J"] = "\27]0;x\7\194\155é" }]]
    assert.equal([[{"\u001b[2J":"\u001b]0;x\u0007\u009bé"}]], (look()))
  end)

  it("shows what no snapshot can hold", function ()
    holding("ring", [[local ring = { f = function () end, [1.5] = 1 }
      ring[true], ring.next = 2, { back = ring }]])
    assert.matches('^{"%[1.5%]":1,"%[true%]":2,"f":{"$function":".*:1"},'
      .. '"next":{"back":{"$cycle":2}}}$', (look()))
    assert.equal("2", (look "next.back[true]"))
    assert.is_true(ask(nil, {}).is_shown)
  end)

  it("cuts large tables and compact maps, with their counts", function ()
    holding([[{ list = { 1, 2, 3, 4, 5 },
      map = ordered.compact { a = { 1 }, b = 2, c = 3 } }]],
      'local ordered = require "raft.ordered"')
    local cut, answer = look(nil, 2)
    assert.equal('{"list":{"[1]":1,"[2]":2,"$more":3},'
      .. '"map":{"a":[1],"b":2,"$more":1}}', cut)
    assert.equal(2, answer.cut)
    assert.equal('{"list":[1,2,3,4,5],"map":{"a":[1],"b":2,"c":3}}', (look()))
    assert.equal("1", (look "map.a.1"))
  end)

  it("cuts a changed table to the keys that differ", function ()
    local old, new = { 0 / 0, { 2 }, 3, 4 }, { 0 / 0, { 2 }, 3, 5, 6 }
    assert.equal('{"[4]":5,"[5]":6,"$more":3}',
      text.line((shown.of(core, new, { limit = 2, other = old }))))
    old, new = { a = ("x"):rep(400), b = 1 }, { a = ("x"):rep(400), b = 2 }
    assert.equal('{"b":2,"$more":1}',
      text.line((shown.of(core, new, { limit = 2, other = old }))))
    assert.same(new, (shown.of(core, new, { other = old })))
  end)

  it("is whole at the greatest depth, and cut beyond it", function ()
    holding("deep", "local deep = { 1 } for _ = 1, 64 do deep = { deep } end")
    assert.equal(("["):rep(64) .. 1 .. ("]"):rep(64), (look "1"))
    assert.matches('{"$more":1}', (look()), 1, true)
  end)

  it("is indented where a line would be long", function ()
    local value = { short = { 1, 2 }, long = ("x"):rep(60) }
    assert.equal('{\n  "long": "' .. value.long .. '",\n  "short": [1, 2]\n}\n',
      (printed(value)))
    assert.same({ true, value }, { json.decode((printed(value))) })
  end)
end)

describe("the state of a machine", function ()
  local SOURCE = [[
    local M, calls = {}, 0
    M.__index = M
    function M.new() return setmetatable({ n = 1, close = error }, M) end
    function M:apply() return calls end
    function M:digest() return { rows = 2 } end
    %s
    return M]]
  local PIECES = "function M:snapshot() calls = calls + 1 return next end"

  it("is its fields if it has no snapshot()", function ()
    open(SOURCE:format "")
    assert.equal('{"n":1}', (look()))
  end)

  it("is its fields if snapshot() returns a function", function ()
    open(SOURCE:format(PIECES))
    assert.equal('{"n":1}', (look()))
    assert.equal("1", (look "n"))
    assert.equal(1, apply { command = 1 }.value)
  end)

  it("is then its digest() if it has no sandbox", function ()
    open(SOURCE:format(PIECES), { sandbox = false })
    assert.equal('{"rows":2}', (look()))
  end)

  it("can be read from its fields if snapshot() fails", function ()
    open(SOURCE:format 'function M:snapshot() error "broken" end')
    local _, message, code = machine:look(version.encode { steps = {} })
    assert.same({ "broken", "machine" }, { message:match "broken", code })
    assert.equal(version.encode(1), ask("n", { fields = true }).bytes)
  end)
end)

describe("the field _service", function ()
  before_each(function ()
    open [[
      local Shop = require("raft.service").new()
      function Shop.command:set(first, last)
        for key = first, last do self:after("1h", "end", key) end
      end
      function Shop.command:others()
        self:after("1h", "end", "1") self:after("1h", "end", 1.5)
        self:at(2e15, "end") self:after("1ms", "bad", "x")
        self:publish("news", 1)
      end
      Shop.timer["end"] = function () end
      function Shop.timer:bad() error("typo", 0) end
      function Shop.ready:take(topic) return false, topic end
      function Shop.command:take() end
      return Shop]]
  end)

  it("has timers by kind and key, and failed ones apart", function ()
    apply { command = { "set", 1, 1 } }
    assert.equal('{"after":"1h","clock":"steady"}',
      (look "_service.timers.end.1"))
    apply { command = { "others" } }
    apply { elapsed = 5e6 }
    apply { elapsed = 1e6 }
    local due = '{"clock":"steady","due":"2001-09-09T02:46:43.000Z"}'
    for _, key in ipairs { "[1]", '["1"]', "[1.5]" } do
      assert.equal(due, (look("_service.timers.end" .. key)))
    end
    assert.equal('{"clock":"wall","due":"2033-05-18T03:33:20.000Z"}',
      (look "_service.timers.end.(no key)"))
    assert.equal('{"bad":{"x":{"error":"typo","index":4,'
      .. '"time":"2001-09-09T01:46:44.000Z"}}}',
      (look "_service.failed_timers"))
    assert.equal("_service.timers has no key bad; its keys: end",
      (look "_service.timers.bad.x"))
    assert.matches('"topics":{"news":{"kept":1,"position":"1%-%d+"}}', (look()))
  end)

  it("has waiters by topic, in order of arrival", function ()
    apply { command = { "line.try", { "take", "a" } }, client = "ann" }
    apply { command = { "line.try", { "take", "ab" } } }
    apply { command = { "line.try", { "take", "a" } }, client = "bob" }
    assert.equal('{"called":false,"client":"bob","command":["take","a"],'
      .. '"since":"2001-09-09T01:46:43.000Z","ticket":"1000000003000000"}',
      (look "_service.waiters.a.2"))
    assert.matches('^{"a":%[.*"ann".*"bob".*%],"ab":%[',
      (look "_service.waiters"))
  end)

  it("does not change with a tick that changes no timer", function ()
    apply { command = { "set", 1, 1 } }
    apply { elapsed = 1 }
    local before = ask("_service", { is_stable = true }).bytes
    apply { elapsed = 1 }
    assert.equal(before, ask("_service", { is_stable = true }).bytes)
  end)
end)

describe("a small part of a large state", function ()
  it("costs no more than that of a small state", function ()
    open([[
      local Shop = require("raft.service").new()
      function Shop:init() self.orders = {} end
      function Shop.command:fill()
        for i = 1, 2000 do self.orders[i] = { i } self:after("1h", "x", i) end
      end
      function Shop.timer:x() end
      return Shop]], { instructions = 1e9 })
    apply { command = { "fill" } }
    look "orders.1" -- loads the modules
    machine:status()
    for _, at in ipairs { "orders.17", "orders.0", "_service.timers.x.17" } do
      assert.is_true(#(ask(at, {}).bytes or "") < 50)
      assert.is_true(machine:status().instructions <= 2000, at)
    end
  end)
end)

describe("a large value #slow", function ()
  local LONG = 'local long = ("x"):rep(1000) '

  -- Compares the pages with the text of the value as a whole.
  local function assert_paged(at, limit)
    local whole = shown.of(core, version.decode(ask(at, {}).bytes),
      { limit = limit })
    local got, pages = printed(version.decode(ask(at, { as_shown = true,
      limit = limit }).bytes))
    assert.is_true(pages > 2)
    assert.is_true(got == printed(whole))
  end

  it("is printed in pages, with the same text", function ()
    holding("state", LONG .. [[local state = { list = {}, holed = {}, nest = {},
        map = require("raft.ordered").compact() }
      for i = 1, 250 do
        state.list[i], state.holed[i] = { long, { i } }, long
        state.map["k" .. i], state.nest[i % 5 + 1] = { a = long }, {}
      end
      for i = 0, 499 do state.nest[i % 5 + 1][i] = long end
      state.holed[249] = nil]])
    assert_paged()
    assert_paged(nil, 100)
  end)

  it("has its cycles marked on later pages too", function ()
    holding("{ ring }", LONG .. [[local ring = {}
      for i = 1, 250 do ring[i] = long end
      ring[251] = ring]])
    assert.matches('x",\n    {"$cycle": 1}\n  ]\n]\n$',
      printed(version.decode(ask(nil, { as_shown = true }).bytes)):sub(-40))
  end)

  it("is refused if its tables have exponentially many places", function ()
    holding("t", "local t = {} for _ = 1, 50 do t = { t, t } end")
    assert.matches("too many places", (select(2, machine:look(
      version.encode { steps = {}, as_shown = true }))))
  end)

  local function fill(key, memory)
    open(LONG .. [[local S = require("raft.service").new()
      require("raft.records").define(S, "notes", { key = ]] .. key .. [[ })
      function S.command:fill(first)
        for id = first, first + 99 do
          self.notes:put { id = id, group = id % 3, text = long .. id }
        end
      end
      return S]], { memory = memory })
    for first = 1, memory and 4000 or 400, 100 do
      assert.equal("ok", apply { command = { "fill", first } }.status)
    end
  end

  it("may be a collection, whose key has one or more fields", function ()
    fill "nil"
    assert_paged "notes"
    machine:close()
    fill '{ "group", "id" }'
    assert_paged()
    assert.matches('^{"%[0%]":{"%[3%]":{.*},"$more":132},"$more":2}$',
      (look("notes", 1)))
    assert.equal("4", (look "notes.1.4.id"))
    assert.equal("notes has no key 3; its keys: 0, 1, 2", (look "notes.3.4"))
  end)

  it("needs no memory for a second copy", function ()
    -- The machine needs 6 MB, and a copy would add 4. Lua 5.1 leaves up to 2.5
    -- MB of garbage, since it does not collect when an allocation fails.
    fill("nil", 9 * 2 ^ 20)
    local first = version.decode(ask("notes", { records = true }).bytes)
    local lines = printed(first, text.print_lines)
    assert.equal(4000, select(2, lines:gsub('{"group":%d,"id":%d+,"text":"x+'
      .. '%d+"}\n', "")))
    assert.matches('x4000"\n    }\n  ]\n}\n$', printed(version.decode(
      ask(nil, { as_shown = true }).bytes)):sub(-40))
  end)
end)
