-- SPDX-License-Identifier: MIT
--
-- What a dry run and an upgrade say about the conversion of a service.

local Rig = require "spec.services.rig"
local census = require "raft.internal.member.upgrade.checks.census"
local first_library = require "spec.services.first_library"
local log_replay = require "raft.internal.member.log_replay"
local recent_calls = require "raft.internal.member.upgrade.trial.recent_calls"
local try = require "spec.services.try_upgrade"
local version = require "raft.internal.member.upgrade.version"

local BASE = [[
  function S.command:say(topic) self:publish(topic, require("raft").null) end
  function S.command:later(key) self:after("1h", "sweep", key) end
  function S.timer:sweep() self.swept = true end
  function S.ready:enter() return false, "door" end
  function S.command:enter() end
  function S.query:get(name) return self[name] end
]]

local function migrate(body)
  return "\nfunction S:migrate(image) self:restore(image) " .. body .. " end"
end

local function filled(rig)
  for _, topic in ipairs { "a", "a", "a", "b" } do
    rig:run("say", topic)
  end
  rig:run("later", 1)
  assert(rig:run("line.try", { "enter" }).ticket)
  return rig
end

-- Returns the report of a dry run, the names of its objections, and its counts.
local function upgrade(rig, source, options)
  local names, report = try(rig, source, { machine_options = options })
  return report, names, report.counts
end

describe("the counts of a dry run", function()
  it("show what migrate changes", function()
    local source = BASE .. [[require("raft.records").define(S, "orders")
      function S:init()
        self.list, self.none = { 1, 2 }, require("raft").null
        self.orders:put {}
        self.orders:put {}
      end]]
    local found, _, counts = upgrade(filled(Rig.new(source)), source .. migrate
      [[self.orders:delete(1) self.list[3] = 3 self:cancel("sweep", 1)
        service.drop_topic(self, "b")]], { keep = { events = 3 } })
    assert.is_nil(found.dropped_events)
    assert.equal([[
before and after: records 2 -> 1, events 4 -> 3, timers 1 -> 0, waiters 1 -> 1
  records of the collection orders: 2 -> 1
  keys of the field list: 2 -> 3
  events of the topic b: 1 -> 0
  timers of the kind sweep: 1 -> 0
]], census.text(counts))
  end)

  for _, commit in ipairs { "c24d013f", "93dc9ac4" } do
    it("show what a state of " .. commit .. " loses without restore", function()
      local _, _, counts = upgrade(filled(first_library.rig(BASE, nil, commit)),
        BASE .. "function S:migrate() end")
      assert.matches("events 4 %-> 0, timers 1 %-> 0.*command enter: 1 %-> 0",
        census.text(counts))
    end)
  end

  it("name the events that each lower limit drops", function()
    for _, keep in ipairs { { events = 2 }, { bytes = 200 }, { total = 300 } }
    do
      local found = upgrade(filled(Rig.new(BASE)), BASE, { keep = keep })
      assert.same({ { name = "a", before = 3, after = 2 } },
        found.dropped_events)
      assert.matches("of a from 3 to 2, because of the new limits",
        found.objections[1].text)
    end
  end)

  it("print only the first of many topics", function()
    local rig = Rig.new(BASE)
    for i = 1, 46 do
      rig:run("say", "t" .. i % 23)
    end
    local found, _, counts = upgrade(rig, BASE, { keep = { events = 1 } })
    assert.equal(23, #counts.events.differences)
    assert.matches("events of 3 more topics differ", census.text(counts))
    assert.equal(1, #found.objections)
  end)
end)

describe("a timer of the new init", function()
  local SET = 'self:after("1s", "sweep")'
  local INIT = BASE .. "function S:init() " .. SET .. " end"

  it("is refused, also beside other timers of its kind", function()
    for _, rig in ipairs { Rig.new(BASE), filled(Rig.new(BASE)) } do
      local found, names = upgrade(rig, INIT)
      assert.same({ { "sweep" }, "timer:sweep" },
        { found.dropped_timers, names })
    end
  end)

  it("runs if migrate sets it too", function()
    local rig = Rig.new(BASE)
    assert.equal("", (try(rig, INIT .. migrate(SET))))
    rig:upgrade(INIT .. migrate(SET))
    rig:pass(1000000)
    assert.is_true(rig:ask("get", "swept"))
  end)

  it("passes if the old init has set it, and it has run", function()
    local rig = Rig.new(INIT)
    rig:pass(1000000)
    assert.equal("", (try(rig, INIT)))
  end)
end)

describe("a collection that the new version changes", function()
  local function defined(definition, init)
    return ([[require("raft.records").define(S, "issues", { %s })
      function S:init() self.issues:put { mail = "a" } %s end]])
      :format(definition, init or "")
  end
  local INDEX = 'indexes = { mail = { "mail" } }'
  local PUT = 'self.issues:put { mail = "b" }'

  it("gets no warning for its definition #slow", function()
    for _, pair in ipairs { { "", INDEX }, { INDEX, "" },
      { INDEX, 'indexes = { mail = { "-mail", unique = true } }' },
      { "", [[schema = { mail = require("raft.arguments").string(),
        n = require("raft.arguments").optional(
          require("raft.arguments").integer(), 1) }]] } } do
      local found, names = upgrade(Rig.new(defined(pair[1])), defined(pair[2]))
      assert.same({ "" }, { names, found.kept_fields })
    end
  end)

  it("is named if only the new init puts a record", function()
    assert.same({ "issues" },
      upgrade(Rig.new(defined ""), defined(INDEX, PUT)).kept_fields)
    assert.is_nil(upgrade(Rig.new(defined ""),
      defined(INDEX, PUT) .. migrate(PUT)).kept_fields)
  end)
end)

describe("migrate", function()
  it("has the time of the upgrade", function()
    local rig = Rig.new(BASE)
    rig:upgrade(BASE .. migrate 'self.due = self:time "1s"')
    assert.equal(rig.time + 1000000, rig:ask("get", "due"))
  end)

  it("is named with its line in an error of the library", function()
    for call, text in pairs { ["publish('a', 1)"] = "got migrate; set a timer",
      ["token()"] = "got migrate", ["wake 'a'"] = "got migrate",
      ["after('1s', 'typo')"] = "got typo" } do
      assert.error_matches(function()
        Rig.new(BASE):upgrade(migrate("self:" .. call))
      end, text .. ".*; in migrate at %S+:4$")
    end
  end)

  it("is not blamed for an error in restore", function()
    assert.error_matches(function()
      Rig.new(BASE):upgrade "function S:restore() self:time() end"
    end, "; in restore at %S+:3$")
  end)
end)

describe("a costly invariant in a dry run #long", function()
  local COMMANDS = 1000

  -- The commands share one state, as they do on a large one, unless 'is_small'.
  local function check(costly, cheap, is_small)
    local rig = Rig.new(([[local checks = 0
      function S:init() self.n = 0 self:after("1s", "ring") end
      function S.command:add() self.n = self.n + 1 end
      function S.command:rare() self.is_rare = true end
      function S.timer:ring() self.has_rung = true self.n = 0 end
      service.invariant(S, "costly", function(self)
        checks = checks + 1
        local x = 1 -- LuaJIT would run an empty loop within the budget
        for i = 1, 3000000 do x = i / x + 1 end
        return x > 0 and checks < 900 and %s, "n is " .. self.n
      end)
      service.invariant(S, "cheap", function(self) return %s end)]])
      :format(costly, cheap))
    local commands, shown = {}, {}
    for i = 1, COMMANDS do -- the newest is tried first
      commands[i] = { index = i, time = rig.time,
        bytes = version.encode { i == 2 and "rare" or "add" } }
    end
    local forced = 0
    local spy = setmetatable({}, { __index = function(_, name)
      return function(_, ...)
        if name == "check_invariants" and ... == "all" then
          forced = forced + 1
        end
        return rig.machine[name](rig.machine, ...)
      end
    end })
    local report = { untried = {} }
    recent_calls.run({ machine = spy, index = COMMANDS },
      is_small and log_replay.save(rig.machine), commands, error,
      { on_step = tostring, on_progress = function(index)
        shown[index] = true
      end }, report)
    assert.equal(COMMANDS, #shown)
    return report.warnings[1] and report.warnings[1].text, report, forced
  end

  it("is mostly skipped, but checked after the last command", function()
    assert.matches('"add"}: n is 999', (check("self.n < 999", "true")))
  end)

  it("is named, and not forced if that would take too long", function()
    local costly_us = recent_calls.COSTLY_US
    finally(function() recent_calls.COSTLY_US = costly_us end)
    recent_calls.COSTLY_US = 0
    local _, report, forced = check("true", "true")
    assert.same({ 0, "costly" }, { forced, report.costly_invariants[1].name })
    assert.matches("its own copy", report.untried[1].text)
    assert.matches("costly invariants", report.untried[2].text)
  end)

  it("is checked on the converted state", function()
    assert.matches("after a restore: n is 0", (check("self.n > 0", "true")))
  end)

  it("says that an earlier command may have broken it", function()
    assert.matches("%(an earlier", (check("self.n < 700", "true")))
  end)

  it("is checked after the timers #full", function()
    -- Its budget of CPU time decides after which tick.
    assert.matches('"costly" is broken .*: n is 0',
      (check("not self.has_rung", "true")))
  end)

  it("is checked for each name, on separate states #full", function()
    assert.matches('"rare"', (check("not self.is_rare", "true", true)))
  end)

  it("lets a cheap one be checked after each command", function()
    assert.matches('"cheap" is broken', (check("true", "self.n ~= 950")))
  end)
end)
