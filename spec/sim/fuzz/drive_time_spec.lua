-- SPDX-License-Identifier: MIT
--
-- How time passes in a driven run.

local drive = require "raft.drive"
local workshop = require "spec.support.workshop"

local HOUR_US = 3600e6
local STOPWATCH = [[
  local S = require("raft.service").new()
  function S.command:hours()
    self.first = self.first or self:time()
    return math.floor((self:time() - self.first) / 3600e6)
  end
  return S]]
local ALARM = [[
  local S = require("raft.service").new()
  function S.command:set() self:after("1min", "ring") end
  function S.timer:ring() self.rung = true end
  function S.query:rung() return self.rung end
  return S]]

local function run(source, options)
  options.machine = workshop.write(source)
  local result = drive.scenario(options):run()
  os.remove(options.machine)
  assert(result.ok, result.violation and result.violation.text)
  return result
end

describe("a sleep of a driven run", function()
  it("shows a day to the next command, without simulating it #slow", function()
    for members = 1, 4 do
      local result = run(STOPWATCH, { members = members, seed = members,
        steps = { { "call", 1 }, { "sleep", 20 + members .. "s" },
          { "sleep", "25h", "jump" }, { "call", 1 } } })
      assert.matches("%-%-> 25$", result.driven.texts[4])
      assert.is_true(result.now < HOUR_US / 60)
    end
  end)

  it("jumps only after the last timer, also after crashes #slow", function()
    for seed = 1, 2 do
      local result = run(ALARM, { seed = seed, steps = { { "call", 1 },
        { "sleep", "1s" }, { "crash_all", 1 }, { "sleep", "25h", "jump" },
        { "ask", 1 } } })
      assert.matches("%-%-> true$", result.driven.texts[5])
      assert.is_true(result.now < HOUR_US / 6)
    end
  end)

  it("does not jump in a file of an earlier version", function()
    local result = run(STOPWATCH, { steps = { { "sleep", "1min" } } })
    assert.is_true(result.now > HOUR_US / 60)
  end)
end)

describe("a sleep with leaps #slow", function()
  -- Each timer notes how many milliseconds it is late.
  local TIMERS = [[
    local service = require "raft.service"
    local S = service.new()
    function S:init() self.late = {} end
    function S.command:set()
      self:after("17min", "ring", self:time() + 17 * 60e6)
      self:after("1021s", "ring", self:time() + 1021e6)
      self:at(self:time() + 5000e6, "ring", self:time() + 5000e6)
    end
    function S.timer:ring(due)
      table.insert(self.late, (self:time() - due) / 1000)
    end
    service.every(S, "1h", "hour")
    function S.timer:hour()
      table.insert(self.late, self:time() % 3600e6 / 1000)
    end
    function S.query:punctual()
      local count = 0
      for _, ms in ipairs(self.late) do
        count = count + (ms >= 0 and ms < 300 and 1 or 0)
      end
      return count .. " of " .. #self.late
    end
    return S]]
  local LATE = [[
    local S = require("raft.service").new()
    function S.command:set()
      self.due = self.due or self:time() + 14 * 60e6
      self:after("15min", "ring")
    end
    function S.timer:ring() self.due = nil end
    require("raft.service").invariant(S, "in time", function(self)
      return not self.due or self:time() < self.due + 55e6
    end)
    return S]]

  it("runs each kind of timer on time, with few events", function()
    for members = 1, 4 do
      local result = run(TIMERS, { members = members, seed = members,
        steps = { { "crash_all", 1 }, { "sleep", "3s" }, { "call", 1 },
          { "sleep", "150min", "leap" }, { "ask", 1 } } })
      assert.matches('"5 of 5"$', result.driven.texts[5])
      assert.near(2.5 * HOUR_US, result.now, 20e6)
      assert.is_true(result.events < 15000)
    end
  end)

  it("is what luaraft sim draws, and what a shrunk file keeps #once", function()
    local command = require("spec.support.sim_command").open()
    finally(function() command:close() end)
    command:write("m.lua", LATE)
    local _, out = command:sim "m.lua"
    assert.matches("%(at %d%d%d%.%d+ s%).*1[45]min", out)
    assert.matches('"20min", "leap"', command:read "m-1-small.lua")
  end)

  it("checks invariants each minute, long before a timer", function()
    assert.error_matches(function()
      run(LATE:gsub("15min", "20h"):gsub("55e6",
        "0 or self:time() > self.due + 61e6"),
        { steps = { { "call", 1 }, { "sleep", "1h", "leap" } } })
    end, '"in time" is broken')
  end)

  it("repeats a seed exactly after the first run of a scenario", function()
    local path = workshop.write(ALARM)
    finally(function() os.remove(path) end)
    local made = drive.scenario { machine = path,
      steps = { { "call", 1 }, { "sleep", "2min", "leap" } } }
    local first = made:run { record = true, lines = true }
    local again = made:run { record = true, lines = true }
    for _, name in ipairs { "trace_hash", "schedule", "line_hits" } do
      assert.same(assert(first[name]), again[name])
    end
  end)

  it("serves a client again after a day without timers", function()
    local result = run(STOPWATCH, { clients = 1,
      steps = { { "call", 1 }, { "sleep", "25h", "leap" }, { "call", 1 } } })
    assert.matches("%-%-> 25$", result.driven.texts[3])
    assert.is_true(result.events < 3000)
  end)

  it("checks invariants just before a timer, and reports that time", function()
    local path = workshop.write(LATE)
    finally(function() os.remove(path) end)
    local made = drive.scenario { machine = path,
      steps = { { "call", 1 }, { "sleep", "1h", "leap" } } }
    local result = made:run { record = true }
    assert.near(899e6, result.violation.time, 3e6)
    local time = ("%.0f"):format(result.violation.time)
    assert.matches('"time":' .. time, (select(2, result:page())))
    assert.same(result.violation,
      made:of_schedule(result.schedule):run().violation)
  end)
end)
