-- SPDX-License-Identifier: MIT
--
-- raft.unit: the clock, timers, restarts and upgrades.

local date = require "raft.internal.harness.unit.date"
local files = require "spec.lua.harness.unit.files"
local raft = require "raft"
local workshop = require "spec.support.workshop"

local CLOCK = [[
function S:init() self.rung = 0 end
function S.command:after(time) self:after(time, "ring") end
function S.command:at(time) self:at(self:time(time), "ring") end
function S.command:every(time) self:after(time, "again", time) end
function S.command:time() return self:time() end
function S.query:time() return self:time() end
function S.timer:ring() self.rung = self.rung + 1 end
function S.timer:again(time)
  self.rung = self.rung + 1
  self:after(time, "again", time)
end
]]

local function clock_with(command, given)
  local clock = raft.unit(files.service(CLOCK), given)
  assert(clock:propose(command))
  return clock
end

teardown(files.remove)

describe("the clock of raft.unit", function()
  it("starts at a fixed time", function()
    for time, seconds in pairs { [false] = 1767225600,
      ["2000-02-29"] = 951782400, ["2089-12-31T23:59:58Z"] = 3786911998,
      [1e15] = 1e9 } do
      local clock = clock_with({ "time" }, { time = time or nil })
      assert.near(seconds * 1e6, select(2, clock:propose { "time" }), 20)
      assert.near(seconds * 1e6, clock:time(), 20)
    end
  end)

  it("refuses a time that is none", function()
    for _, time in ipairs { "2030-02-29", "2030-13-01", "2030-01-00", "today",
      "2030-01-01T24:00:00Z", "2030-01-01T10:00:00+02:00", "2090-01-01",
      1767225600, true } do
      assert.is_nil(date.read(time), time)
    end
  end)

  it("stands still between advances", function()
    local clock = clock_with { "after", "1s" }
    for _ = 1, 500 do
      assert(clock:propose { "at", "1s" })
    end
    clock:advance "990ms"
    assert.equal(0, clock:state().rung)
  end)

  it("shows in questions while a timer is set", function()
    local clock = clock_with { "after", "1d" }
    clock:advance "1h"
    assert.equal(clock:time(), select(2, clock:query { "time" }))
  end)
end)

describe("unit:advance", function()
  for _, verb in ipairs { "after", "at" } do
    it("fires a timer of self:" .. verb .. " exactly when it is due", function()
      local clock = clock_with { verb, "10min" }
      clock:advance "599999ms"
      assert.equal(0, clock:state().rung)
      clock:advance "1ms"
      assert.equal(1, clock:state().rung)
    end)
  end

  it("fires timers that timers have set", function()
    local clock = clock_with { "every", "1min" }
    clock:advance "10h"
    assert.equal(600, clock:state().rung)
  end)

  it("needs few events for a month, also after a restart", function()
    local clock = clock_with { "after", "30d" }
    clock:restart()
    clock:upgrade(files.service(CLOCK))
    local before = clock.member.handle:count_steps()
    clock:advance "30d"
    assert.equal(1, clock:state().rung)
    assert.is_true(clock.member.handle:count_steps() - before < 200)
  end)

  it("tells a plain machine only of time in which it wanted ticks", function()
    local watch = raft.unit(files.machine [[
      require "raft.semantics_3"
      local M = {}
      M.__index = M
      function M.new() return setmetatable({ sum = 0 }, M) end
      function M:apply() self.wanted = 3600e6 end
      function M:next_tick() return self.wanted end
      function M:on_tick(entry) self.sum = self.sum + entry.elapsed end
      function M:snapshot() return self.sum end
      return M]])
    watch:advance "1d"
    assert(watch:propose(1))
    watch:advance "5s"
    assert.near(5e6, watch:state(), 20)
  end)

  it("raises an error for a timer that never lets time pass #slow", function()
    assert.error_matches(function() clock_with { "every", 0 } end,
      "^unit:propose: .*ticks without a pause")
  end)
end)

describe("unit:restart", function()
  local FORGETFUL = [[
    local M = {}
    M.__index = M
    function M.new() return setmetatable({ sum = 0 }, M) end
    function M:apply(n) self.sum = self.sum + n; return self.sum end
    %s
    return M]]

  it("restores a snapshot, and so finds what that leaves out", function()
    local adder = raft.unit(files.machine(FORGETFUL:format [[
      function M:snapshot() return {} end
      function M:restore() end]]))
    assert(adder:propose(5))
    adder:restart()
    assert.same({ true, 1 }, { adder:propose(1) })
  end)

  it("replays the log of a machine without snapshots", function()
    local adder = raft.unit(files.machine(FORGETFUL:format ""))
    assert(adder:propose(5))
    adder:restart()
    adder:restart()
    assert.same({ true, 6 }, { adder:propose(1) })
  end)

  it("takes a snapshot once an upgrade has added that method", function()
    local adder = raft.unit(files.machine(workshop.NO_ROLLBACK
      .. FORGETFUL:format ""))
    adder:upgrade(files.machine(FORGETFUL:format [[
      function M:migrate() end
      function M:snapshot() return { self.sum > 0 and function() end } end
      function M:restore() end]]))
    assert(adder:propose(5))
    assert.error_matches(function() adder:restart() end, "cannot be encoded")
  end)

  it("raises an error if the snapshot fails", function()
    local adder = raft.unit(files.machine(FORGETFUL:format [[
      function M:snapshot() return { function() return self end } end
      function M:restore() end]]))
    assert.error_matches(function() adder:restart() end,
      "^unit:restart: .*cannot be encoded")
  end)

  it("loses no time that has passed while a call waited", function()
    local clock = clock_with { "after", "10s" }
    assert(clock:query({ "events", "none", "0-0" }, { wait = "6s" }))
    clock:restart()
    clock:advance "4s"
    assert.equal(1, clock:state().rung)
  end)
end)

describe("unit:upgrade", function()
  it("runs migrate with new options, and keeps the timers", function()
    local clock = clock_with({ "after", "10s" }, { allow = { "migrate" } })
    assert(clock:query({ "events", "none", "0-0" }, { wait = "6s" }))
    clock:upgrade(files.service(CLOCK .. [[
      function S:init(options) self.factor = options.factor end
      function S:migrate(image)
        image.rung = 4 * self.factor
        self:restore(image)
      end]]), { machine_options = { factor = 10 } })
    clock:advance "4s"
    assert.same({ rung = 41, factor = 10 }, clock:state())
    clock:restart()
    assert.same({ rung = 41, factor = 10 }, clock:state())
  end)

  it("remarks on what a real upgrade refuses, and passes", function()
    local stderr = require "raft.internal.support.warnings"
    local once, written = stderr.once, {}
    finally(function() stderr.once = once end)
    function stderr.once(text) written[#written + 1] = text end
    local old = files.service(CLOCK)
    local new = files.service(CLOCK .. [[
      function S:init() self.rung = 0 self:after("1h", "ring") end]])
    raft.unit(old, { allow = { "migrate" } }):upgrade(new)
    local clock = raft.unit(new, { strict = true })
    clock:advance "1h"
    clock:upgrade(old)
    assert.same({}, written)
    clock:upgrade(new)
    assert.equal(1, #written)
    assert.matches("would refuse timer:ring: only the new init", written[1])
  end)

  it("raises an error if migrate fails, and the old code goes on", function()
    local clock = clock_with { "after", "1s" }
    local broken = files.service "function S:migrate(old) return old.a.b end"
    assert.error_matches(function() clock:upgrade(broken) end,
      "^unit:upgrade: .*%.lua:2: attempt to index")
    clock:advance "1s"
    assert.equal(1, clock:state().rung)
  end)
end)
