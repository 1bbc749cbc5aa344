-- SPDX-License-Identifier: MIT
--
-- What semantics 3 gives a machine, and that no other machine gets it. The
-- error texts here can be results of commands: they must never change.

local core = require "raft.core"
local version = require "raft.internal.member.upgrade.version"
local workshop = require "spec.support.workshop"

local NEWEST = require("raft.machine.semantics").NEWEST
local ASK = 'require "raft.semantics_3"\n'
local KEYS = [[local function keys(t)
  local list = {}
  for key in pairs(t or {}) do list[#list + 1] = key end
  table.sort(list)
  return table.concat(list, " ")
end
]]

local function open(methods, options, top)
  return workshop.open((top or ASK) .. KEYS .. [[
    local M = {}
    M.__index = M
    function M.new() return setmetatable({}, M) end
    function M:apply(command, entry) return keys(entry) end
    function M:query(question, view) return keys(view) end
  ]] .. methods .. "\nreturn M", options)
end

local TICKS = [[function M:on_tick(entry) self.seen = keys(entry) end
  function M:next_tick() return 5 end ]]

local function semantics_of(machine)
  return version.decode(machine:code()).semantics
end

describe("semantics 3", function()
  for _, options in ipairs { {}, { unversioned = true },
                             { sandbox = false } } do
    local how = next(options) or "default"
    local asked, unasked = NEWEST, NEWEST
    if options.unversioned then
      asked, unasked = 3, 1
    elseif options.sandbox == false then
      asked, unasked = 3, 2
    end
    it("is for a machine that asks: " .. how, function()
      local machine = assert(open(TICKS, options))
      assert.equal(asked, semantics_of(machine))
      assert.is_true(machine:status().has_ticks)
      local results = machine:apply { { command = 1 } }
      assert.equal("index random time wake", results[1].value)
      assert.equal(5, results.next_tick)
      assert.same({ "ok", "client index time wait" },
        { machine:query(1, { client = "a" }) })
    end)

    it("is for no other machine: " .. how, function()
      local machine = assert(open(TICKS, options, ""))
      assert.equal(unasked, semantics_of(machine))
      assert.is_false(machine:status().has_ticks)
      assert.same({ { status = "ok", value = "index random time" } },
        machine:apply { { command = 1 } })
      assert.same({ "ok", "" }, { machine:query(1) })
    end)
  end

  it("applies to the whole file, wherever it asks", function()
    local machine = assert(open("function M:query() return kind end",
      { unversioned = true }, 'local kind = type(require "raft.ordered"'
        .. '.compact) pcall(require, "raft.semantics_3") '))
    assert.same({ "ok", "function" }, { machine:query(1) })
  end)

  it("gives way to the newest semantics in an upgrade", function()
    local function collected(given)
      return version.decode(version.collect(given, {})).semantics
    end
    assert.equal(NEWEST, collected { machine = "raft.services" })
    assert.equal(NEWEST, collected { machine = "raft.kv" })
    assert.equal(2, collected { machine = "raft.kv", sandbox = false })
  end)

  it("is a flag of a version with later semantics", function()
    local asks = { [ASK] = true, ['require "raft.ticks" '] = true,
      ['require "raft.semantics_4" '] = false }
    for ask, has_ticks in pairs(asks) do
      local code = assert(open(TICKS, {}, ask)):code()
      local stored = assert(core.machine_open({ unversioned = true }, code, 1))
      assert.equal(NEWEST, semantics_of(stored))
      assert.equal(has_ticks, stored:status().has_ticks)
    end
  end)

  it("needs both on_tick and next_tick", function()
    assert.matches("expected both .* next_tick is nil",
      (select(2, open "function M:on_tick() end")))
    assert.is_false(open "":status().has_ticks)
  end)

  it("passes the elapsed time to on_tick, also after a reopening", function()
    local code = open [[function M:next_tick() return self.sum end
      function M:on_tick(entry) self.sum = (self.sum or 0) + entry.elapsed end
    ]]:code()
    local machine = core.machine_open({ unversioned = true }, code, 2)
    assert.is_nil(machine:apply { { command = 1 } }.next_tick)
    assert.equal(12,
      machine:apply { { elapsed = 5 }, { elapsed = 7 } }.next_tick)
  end)

  it("rounds next_tick up, and reports what is no time", function()
    for returned, expected in pairs { ["-3"] = 0, ["1.5"] = 2,
        ["math.huge"] = "none", ["false"] = "none", ["0/0"] = "got NaN",
        ["'1'"] = "got string", ["error('no', 0)"] = "machine: no" } do
      local got = open(TICKS .. "function M:next_tick() return " .. returned
        .. " end"):apply { { command = 1 } }
      assert.equal(expected, got.next_tick_error
        and got.next_tick_error:sub(-#expected) or got.next_tick or "none")
    end
  end)

  describe("topics", function()
    local machine
    before_each(function()
      machine = assert(open [[require "raft.no_rollback"
        function M:apply(topics, entry)
          self.wake = entry.wake
          if topics == "wait" then self.wait "a" end
          for i = 1, topics.count or #topics do entry.wake(topics[i] or "x") end
        end
        function M:query(topics, view)
          self.wait = view.wait
          if topics == "wake" then self.wake "a" end
          for _, topic in ipairs(topics) do view.wait(topic) end
        end]])
    end)

    it("match between wait and wake", function()
      local topic = select(3, machine:query { "a", "a" })
      assert.same({ [topic] = true },
        machine:apply { { command = { "a" } } }.woken)
      assert.is_nil(machine:apply { { command = { "b" } } }.woken[topic])
      assert.equal("any", (select(3, machine:query { "a", "b" })))
      assert.is_true(machine:apply { { command = { count = 65537 } } }.woken)
    end)

    it("have errors without a position", function()
      assert.equal("expected a string as the topic, got number",
        machine:apply { { command = { 1 } } }[1].value)
      assert.same({ "apply_failed", "wake can be called in apply and on_tick"
        .. " only" }, { machine:query "wake" })
      assert.equal("wait can be called in query only",
        machine:apply { { command = "wait" } }[1].value)
    end)
  end)
end)
