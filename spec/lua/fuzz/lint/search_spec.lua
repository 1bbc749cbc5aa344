-- SPDX-License-Identifier: MIT
--
-- The search must make a short spec that fails in raft.unit,
-- and that passes once the mistake is mended.

local Runner = require "raft.internal.fuzz.run.runner"
local command_line = require "spec.support.command_line"
local constants = require "spec.support.constants"
local files = require "spec.lua.harness.unit.files"
local finding = require "raft.internal.fuzz.save.finding"
local input = require "raft.internal.support.input"
local lint = require "spec.support.brief_lint"
local raft = require "raft"
local search = require "raft.internal.fuzz.search"
local whole_file = require "spec.support.whole_file"

local function runner_of(path)
  return Runner.new(path, { machine = path, seed = 1, sandbox = true })
end

local function searched(path, calls, options)
  local runner = select(2, search.run { machine = path, sandbox = true,
    seed = 1, search_steps = calls,
    machine_options = options }).runner
  return finding.shrunk(runner, finding.describe(runner),
    { is_searched = true }), runner.failure
end

local write = whole_file.write

local function run_spec(text)
  local function call(_, body) body() end
  local compile = rawget(_G, "loadstring") or load
  return pcall(assert(compile("local describe, it = ...\n" .. text)), call,
    call)
end

-- A ticket allows too many rides. %s makes its id.
local TICKETS = [[
  function S:init() self.state, self.n = {}, 0 end
  function S.command:buy()
    self.n = self.n + 1
    local id = %s
    self.state[id] = 0
    return { id = id, is_late = self.n > 5 }
  end
  function S.command:use(id)
    if not self.state[id] then self:refuse("unknown", "no such ticket") end
    if WRONG or self.state[id] < 4 then self.state[id] = self.state[id] + 1 end
  end
  service.invariant(S, "four rides", function(self)
    for _, rides in pairs(self.state) do assert(rides <= 4) end
  end)
  function S.commands(random, earlier)
    local ticket = earlier "buy"
    if ticket and ticket.is_late and random(3) > 1 then
      return { "use", ticket.id }
    end
    return { "buy" }
  end]]

local NO_ROLLBACK = 'require "raft.no_rollback"\n'

-- Each row: a name, the kind of finding, the calls of the spec, a part of the
-- spec, and the service.
local MISTAKES = {
  { "counted ids", "invariant", 6, 'answer1, "id"', TICKETS:format "self.n" },
  { "tokens", "invariant", 6, 'answer1, "id"', TICKETS:format "self:token()" },
  { "random ids", "invariant", 6, 'answer1, "id"',
    TICKETS:format '"t" .. math.random(1e9)' },
  { "a rare random number", "error", 1, "unit:seed(", [[
    function S.command:roll() assert(math.random(300) > 1 or not WRONG) end]] },
  { "a timer of a month", "error", 2, "unit:advance(", [[
    function S.command:lend() self:after("30d", "due") end
    function S.timer:due() assert(not WRONG) end]] },
  { "a question after another warning", "error", 2, "allow = {", [[
    function S.command:set() self.x = 1; self:refuse("no", "no") end
    function S.query:get() assert(not (self.x and WRONG)) end]],
    head = NO_ROLLBACK },
  { "a caller and an option", "error", 1, '{ caller = "bob" }', [[
    require("raft.callers").test_as(S, { "ann", "bob" })
    function S.command:enter()
      assert(not WRONG or self:caller() ~= service.option(self, "boss"))
    end]], options = { boss = "bob" } },
  { "the guard of a waiter", "error", 2, '"line.try"', [[
    function S.ready:take()
      assert(not (WRONG and self.at == self:time()))
      return false, "door"
    end
    function S.command:take() end
    function S.command:ring() self.at = self:time(); self:wake "door" end]] },
  { "an endless loop #full", "halts", 1, "does not halt", [[
    function S.command:spin() while WRONG do local _ = 1 end end]],
    head = NO_ROLLBACK },
  { "an endless atomic loop #full", "runaway", 1, "ends each call", [[
    function S.command:spin() while WRONG do local _ = 1 end end]] },
}

describe("the search #slow", function()
  after_each(files.remove)

  for _, row in ipairs(MISTAKES) do
    it("saves a spec for a mistake with " .. row[1], function()
      local path = files.service(row[5])
      local text = (row.head or "") .. input.read(path)
      write(path, (text:gsub("WRONG", "true")))
      local found = searched(path, 5000, row.options)
      assert.same({ row[2], row[3], true },
        { found.kind, found.calls, found.is_confirmed }, found.spec)
      assert.matches(row[4], found.spec, 1, true)
      assert.is_false((run_spec(found.spec)))
      write(path, (text:gsub("WRONG", "false")))
      assert(run_spec(found.spec))
    end)
  end

  it("finds a waiting query that writes when it is woken", function()
    local runner = runner_of(files.service [[require "raft.no_rollback"
      function S.command:open() self.is_open = true; self:wake "x" end
      function S.query:get()
        if self.is_open then self.seen = true else self:wait "x" end
      end]])
    runner:replay { runner:step("query", { "get" }),
      runner:step("propose", { "open" }) }
    runner:close()
    assert.matches("^a queried member has another state", runner.failure.text)
  end)

  it("finds a missing wake that only a queued command notices", function()
    local path = files.service [[
      function S:init() self.added = 0 end
      function S.command:add()
        self.added = self.added + 1
        if self.added ~= 12 then self:wake "stock" end
      end
      function S.ready:take() return self.added >= 12, "stock" end
      function S.command:take() end
      function S.commands(random)
        return { random(3) == 1 and "add" or "take" }
      end]]
    local found, unshrunk = searched(path, 6000)
    assert.equal("lost_wake", found.kind)
    assert.matches("line.turn", unshrunk.text, 1, true)
  end)

  it("keeps a waiting query once for each caller", function()
    local runner = runner_of(files.service [[
      function S.query:get() self:wait "x" end]])
    runner:reset()
    for _, caller in ipairs { "ann", "bob", "bob", "ann" } do
      runner:play(runner:step("query", { "get" }, caller))
    end
    runner:close()
    assert.equal(2, #runner.reads.parked)
  end)

  it("gives each entry the index, time and chance of raft.unit", function()
    local path = files.service [[
      local apply, on_tick = S.apply, S.on_tick
      local function log(self, entry)
        table.insert(self.log, { entry.index, entry.time, entry.elapsed or -1,
          self.log[1] and entry.random(1e9) })
      end
      function S:init() self.log = {} end
      function S:apply(command, e) log(self, e) return apply(self, command, e)
      end
      function S:on_tick(entry) log(self, entry) on_tick(self, entry) end
      function S.command:after(n) self:after(n .. "ms", "ring", n) end
      function S.command:at(n) self:at(self:time() + n * 700, "ring", n) end
      function S.timer:ring(n)
        if n > 1 then self:after("1ms", "ring", n - 1) end
      end
      function S.query:log() return { self.log, self:time() } end]]
    local runner, unit = runner_of(path), raft.unit(path)
    local random = require("raft.internal.support.random").new(1)
    runner:reset()
    for seed = 1, 40 do
      local name = ({ "after", "at" })[random:number(4)]
      unit:seed(seed)
      if name then
        local command = { name, random:number(30) }
        assert(runner:play { verb = "propose", value = command, seed = seed })
        unit:propose(command)
      else
        local _, us = runner:play { verb = "advance", seed = seed,
          value = random:number(40) * 1000 }
        unit:advance(us .. "us")
      end
    end
    assert.same({ unit:query { "log" } },
      { runner:play { verb = "query", value = { "log" }, seed = 1 } })
    runner:close()
  end)

  it("finds a timer that never lets time pass #slow #once", function()
    finally(constants.lower("raft.internal.fuzz.run.runner", "TICKS_MAX", 10000,
      20))
    local found = searched(files.service [[
      function S.command:go() self:after(0, "again") end
      function S.timer:again() self:after(0, "again") end]], 5)
    assert.matches("20 ticks without a pause", found.text)
    assert.is_true(found.is_confirmed)
  end)

  it("reaches states that an even mix of calls keeps undoing", function()
    local found = searched(files.service [[
      function S:init() self.n = 0 end
      function S.command:put(key)
        if key ~= self.last then self.n, self.last = self.n + 1, key end
        assert(self.n < 18)
      end
      function S.command:clear() self.n = 0 end]], 20000)
    assert.equal(18, found.calls)
  end)

  it("gives a generator no answer from an earlier sequence", function()
    local found = searched(files.service [[
      function S.command:open() self.is_open = true end
      function S.command:use() assert(self.is_open) end
      function S.commands(_, earlier)
        return { select(2, earlier "open") and "use" or "open" }
      end]], 500)
    assert.is_nil(found)
  end)

  it("fails if the generator raises an error", function()
    local found = searched(files.service "function S.commands() error 'x' end",
      50)
    assert.equal("commands", found.kind)
  end)

  it("says so if a spec cannot show the failure", function()
    local found = searched(files.service [[require "raft.no_rollback"
      local calls = 0
      function S.command:go() calls = calls + 1; assert(calls < 500) end]],
      9999)
    assert.is_false(found.is_confirmed)
  end)

  it("lets sim warn of a line that only it has run", function()
    local path = files.service(NO_ROLLBACK .. [[
      local serial = 0
      function S.command:go()
        if math.random(900) == 1 then
          serial = serial + 1
        end
      end]])
    local words = { "sim", path, "--strict", "--seed", "1", "--no-shrink" }
    assert.equal(0, (command_line.run(words)))
    table.insert(words, "--search-steps=4000")
    local code, out, err = command_line.run(words)
    assert.equal(1, code)
    assert.matches("serial has changed", out .. err)
  end)

  it("compares copies of a machine with rollback only if it must", function()
    local compare = require "raft.internal.fuzz.compare"
    local all = spy.on(compare, "all")
    finally(function() all:revert() end)
    local GO = [[
      function S.command:go() self.n = (self.n or 0) + 1; return self.n end
      ]]
    assert.is_nil((searched(files.service(GO), 50)))
    assert.spy(all).was_not_called()
    assert.equal("diverges", searched(files.service(GO .. [[
      function S:snapshot() return {} end
      function S:restore() self.n = nil end]]), 200).kind)
  end)
end)

describe("lint", function()
  after_each(files.remove)

  it("takes the defaults of 1.9, and no others", function()
    local path = files.service "function S.command:go() end"
    assert.is_true(lint.run { machine = path, commands = 1,
      defaults = "1.9" }.ok)
    assert.error_matches(function()
      lint.run { machine = path, defaults = "1.8" }
    end, "option defaults: expected")
    for _, name in ipairs { "lint", "test" } do
      local code, _, err = command_line.run { name, path, "--defaults", "1.8" }
      assert.equal(2, code)
      assert.matches("expected 1.9, got 1.8", err)
    end
  end)

  it("does not take a failing digest() for a missing one", function()
    local report = lint.run { commands = 1, machine = files.service [[
      function S.command:go() end
      function S:digest() error "the order has no method of payment" end]] }
    assert.equal("state", report.finding.kind)
  end)
end)
