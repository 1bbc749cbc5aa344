-- SPDX-License-Identifier: MIT
--
-- A user's handler without a declaration refuses a call that it would misread.
-- forms_spec.lua has the same for built-in handlers.

local Commands = require "raft.internal.fuzz.generate.commands"
local Rig = require "spec.services.rig"
local raft = require "raft"
local saved = require "raft.saved"
local workshop = require "spec.support.workshop"

local null, INVALID = raft.null, { nil, "invalid" }
local ARGS = 'local args = require "raft.arguments"\n'

local OWN = [[
  function S.command:book(seat, name) return { seat, name } end
  function S.query:echo(value) return value end
  function S.command.ping() return true end
  function S.command:all(first, ...) return { first, ... } end
  function S.ready:enter(name, door) return true, door end
  function S.command:enter(name) return name end
  function S.ready:pass(...) return true end
  function S.command:pass() return true end
  function S.command:hold(name, ttl)
    self:after(ttl, "free", name)
    return true
  end
  function S.command:plan(options) return self:time(options.ttl) end
  function S.timer:free() end
]]

local function message_of(rig, command)
  rig.index = rig.index + 1
  return assert(rig.machine:apply {
    { index = rig.index, time = rig.time, command = command } })[1].value
end

for name, head in pairs { with = "", without = 'require "raft.no_rollback"\n' }
do
  describe("an undeclared handler " .. name .. " rollback", function()
    local rig
    before_each(function()
      rig = assert(Rig.new(head .. OWN))
    end)

    it("refuses a surplus argument, however the call comes", function()
      for _, call in ipairs { { "book", "A7", "Ann", "Lee" }, { "ping", false },
        { "book", "A7", nil, nil, 1 }, { "book", "A7", name = "Ann" },
        { "enter", "Ann", "north", 1 }, { "all", 1, 2, 3, 4, 5, 6, 7, 8 },
        { "all", [10] = 1 } } do
        assert.same(INVALID, { rig:apply { command = call } })
        assert.same(INVALID, { rig:run("line.try", call) })
        assert.same(INVALID, { rig:ask("ready", call) })
      end
      assert.same(INVALID, { rig:ask("echo", 1, 2) })
      assert.matches("book: expected at most 2 arguments, got more",
        message_of(rig, { "book", "A7", "Ann", "Lee" }))
    end)

    it("takes what it or its guard can use, and further nulls", function()
      assert.same({ "A7", "Ann" }, rig:run("book", "A7", "Ann", null, null))
      assert.same({ "A7" }, rig:run("book", "A7", null))
      assert.equal(7, #rig:run("all", 1, 2, 3, 4, 5, 6, 7))
      assert.equal("Ann", rig:run("enter", "Ann", "north"))
      assert.is_true(rig:run("pass", 1, 2, 3))
    end)

    it("refuses a null in an argument, and names the first", function()
      assert.same(INVALID, { rig:ask("echo", { 1, null }) })
      assert.same(INVALID, { rig:run("book", { a = null }) })
      assert.same(INVALID, { rig:run("line.try", { "all", 1, { a = null } }) })
      local options = {}
      for letter in ("zyxwvutsrq"):gmatch "." do
        options[letter] = null
      end
      assert.matches("field q of argument 2.*args.optional.*args.raw",
        message_of(rig, { "book", "A7", options }))
      assert.same({ a = { b = null } }, rig:ask("echo", { a = { b = null } }))
    end)

    it("refuses a client's small number as a duration", function()
      for _, ttl in ipairs { 1, 2.5, 30, 999999 } do
        assert.same(INVALID, { rig:run("hold", "a", ttl) })
        assert.same(INVALID, { rig:run("line.try", { "hold", "a", ttl }) })
        assert.same(INVALID, { rig:run("plan", { ttl = ttl }) })
      end
      assert.matches('such as "30s".*got 30;',
        message_of(rig, { "hold", "a", 30 }))
      for _, ttl in ipairs { 0, 1000000, "30us" } do
        assert.is_true(rig:run("hold", 30, ttl))
      end
    end)
  end)
end

describe("a duration that a client has not sent", function()
  it("is taken, also if the handler writes it into an argument", function()
    local rig = assert(Rig.new [[
      function S.command:plan(options)
        options.ttl = service.duration(options.ttl)
        return self:time(options.ttl) - self:time()
      end]])
    assert.same(INVALID, { rig:run("plan", { ttl = 500000 }) })
    assert.equal(500000, rig:run("plan", { ttl = "500ms" }))
  end)

  it("is taken by a later timer, and by the guard of a waiter", function()
    local rig = assert(Rig.new [[
      function S:init() self.count = 0 end
      function S.ready:take() return self:time(50000) and self.count > 0, "" end
      function S.command:take() end
      function S.command:fill(count)
        self.count = count
        self:wake ""
        self:after(0, "ring")
      end
      function S.timer:ring() self.rung = self:time(50000) end
      function S.query:rung() return self.rung end
      function S.query:called(ticket)
        local all, lines = self._service.lines, require "raft.service.lines"
        return lines.record(all, lines.of_ticket(all, ticket)).called
      end]])
    local ticket = rig:run("line.try", { "take" }).ticket
    rig:run("fill", 50000)
    rig:pass(1000)
    assert.equal(1, rig:ask("called", ticket))
    assert.is_number(rig:ask "rung")
  end)
end)

describe("args.raw", function()
  it("keeps the nulls of a value, but demands one", function()
    local rig = assert(Rig.new(ARGS .. OWN
      .. 'args.command(S, "book", { value = args.raw() })'))
    local value = { a = null, b = { null, { c = null } } }
    assert.same({ value }, rig:run("book", value))
    assert.same({ null }, rig:run("book", null))
    assert.same(INVALID, { rig:run "book" })
  end)
end)

local function override(owner, parameters)
  return ([[local Store = require "raft.services.store"
    S = service.new(Store)
    function %s.command:delete_prefix(%s) return "mine" end
    %s]]):format(owner, parameters,
    owner == "Store" and "S = service.new(Store)" or "")
end

describe("an override", function()
  it("keeps the checks of the built-in handler", function()
    for _, source in ipairs { override("Store", "..."),
      override("Store", "a, b, c"), override("S", "prefix, options"),
      override("S", "...") } do
      local rig = assert(Rig.new(source))
      assert.same(INVALID, { rig:run("delete_prefix", "users/Ann", "Lee/") })
      assert.same(INVALID, { rig:run("delete_prefix", "a", {}, 1) })
      assert.same(INVALID, { rig:run("line.try", { "delete_prefix" }) })
      assert.equal("mine", rig:run("delete_prefix", "a", { expect = null }))
    end
  end)

  it("refuses a condition for which it has no parameter", function()
    local rig = assert(Rig.new(override("Store", "")))
    assert.same(INVALID,
      { rig:run("delete_prefix", "a", { expect = { a = 9 } }) })
    assert.equal("mine", rig:run("delete_prefix", "a"))
  end)

  it("keeps them for a query, and for a handler of leases", function()
    local rig = assert(Rig.new [[S = require "raft.services.store"
      function S.query:get(...) return true end
      S.command["lease.grant"] = function(self, ttl, more) return true end]])
    assert.same(INVALID, { rig:ask("get", "a", "b") })
    assert.same(INVALID, { rig:run("lease.grant", 3600000000) })
  end)

  it("is no handler that only shares the name of a built-in one", function()
    local rig = assert(Rig.new(override("S", "table, column, prefix")))
    assert.equal("mine", rig:run("delete_prefix", "users", "name", "A"))
    rig = assert(Rig.new [[require "raft.services.store"
      function S.command:delete(kind, id) return id end]])
    assert.equal(7, rig:run("delete", "user", 7))
  end)
end)

describe("semantics 9", function()
  it("passes on what it always has, also with today's library", function()
    local source = override("Store", "a, b") .. "\n" .. OWN
    local rig = assert(Rig.new(source))
    rig:upgrade(source, nil, 9)
    assert.same({ "A7", "Ann" }, rig:run("book", "A7", "Ann", "Lee"))
    assert.same({ a = null }, rig:ask("echo", { a = null }))
    assert.is_true(rig:run("hold", "a", 30))
    assert.equal("mine", rig:run("delete_prefix", "users/Ann", "Lee/"))
  end)
end)

describe("the tests of undeclared handlers", function()
  local path

  local function write(source)
    path = workshop.write(Rig.file_of(source))
    return path
  end

  after_each(function()
    os.remove(path)
  end)

  it("generate no malformed call", function()
    local source = [[local Lock = require "raft.services.lock"
      local acquire = Lock.command.acquire
      function Lock.command:acquire(...) return acquire(self, ...) end
      S = service.new(Lock)
      function S.command:hold(name, ttl) self:after(ttl, "ring", name) end
      function S.command:paint(name, -- of a door
        colour) end
      function S.timer:ring() end]]
    local commands = Commands.new(write(source), { seed = 1, sandbox = true })
    local rig = assert(Rig.new(source))
    for _, name in ipairs { "acquire", "hold", "paint" } do
      local handler = commands.handlers:find { name }
      for _ = 1, 20 do
        local call = commands:invent("command", { handler })
        assert.not_equal("invalid", select(2, rig:apply { command = call }),
          name)
      end
    end
  end)

  describe("repeat saved steps with bare durations", function()
    local HOLD = { "hold", "a", 20000, { grace = 100000 } }

    before_each(function()
      write [[
        function S:init() self.span = 0 end
        function S.command:hold(name, ttl, options)
          self.span = service.duration(ttl) + service.duration(options.grace)
        end
        service.invariant(S, "short spans", function(self)
          return self.span ~= 120000
        end)]]
    end)

    it("in a unit, unless the call may fail", function()
      local unit = saved.unit(raft.unit(path))
      assert.is_nil((unit:propose(HOLD, { may_fail = true })))
      assert.error_matches(function() unit:propose(HOLD) end, "short spans")
    end)

    it("in lint", function()
      local report = assert(require("raft.lint").run { machine = path,
        checks_steps = true,
        steps = { { verb = "propose", value = HOLD, seed = 1 } } })
      assert.matches("short spans", report.finding.text)
    end)

    it("in a scenario", function()
      local result = require("raft.drive").scenario { machine = path,
        steps = { { "propose", HOLD } } }:run()
      assert.matches("short spans", result.violation.text)
    end)
  end)
end)
