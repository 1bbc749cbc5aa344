-- SPDX-License-Identifier: MIT
--
-- service.every: recurring timers.

local Rig = require "spec.services.rig"
local files = require "spec.lua.harness.unit.files"
local raft = require "raft"

teardown(files.remove)

local BODY = [[
require "raft.atomic"
function S:init() self.runs = {} end
function S.timer:sweep()
  table.insert(self.runs, os.date("%d %H:%M:%S", self:time() / 1e6))
  if self.is_broken then self:refuse "broken" end
end
function S.timer:other() end
function S.command:other() self:after("1s", "other") end
function S.command:set_broken(is_broken) self.is_broken = is_broken end
function S.query:runs() return table.concat(self.runs, ", ") end
]]
local OFTEN = 'service.every(S, "10min", "sweep")'

describe("a recurring timer", function()
  local unit
  local function open(line)
    unit = raft.unit(files.service(BODY .. line), { quiet = true,
      time = "2030-05-01T01:43:07Z", allow = { "error" } })
  end
  local function runs_after(duration)
    unit:advance(duration)
    return (select(2, assert(unit:query { "runs" })))
  end
  after_each(function()
    if unit then
      unit:close()
    end
  end)

  it("runs at multiples of its period, also across a restart", function()
    open(OFTEN)
    assert.equal("01 01:50:00", runs_after "13min")
    unit:restart()
    assert.equal("01 01:50:00, 01 02:00:00, 01 02:10:00", runs_after "20min")
  end)

  it("runs daily at a time, also as a part", function()
    open 'service.every(S, "24h", "sweep", { at = "02:00" }) S = service.new(S)'
    assert.equal("01 02:00:00, 02 02:00:00", runs_after "25h")
  end)

  it("goes on after a failed run, which is listed until then", function()
    local function failed()
      return #select(2, unit:query { "timers.failed" }).timers
    end
    open(OFTEN)
    assert(unit:propose { "set_broken", true })
    assert.same({ "", 1 }, { runs_after "20min", failed() })
    assert(unit:propose { "set_broken", false })
    assert.same({ "01 02:10:00", 0 }, { runs_after "10min", failed() })
  end)

  it("starts and ends with an upgrade, and makes up for no pause", function()
    open ""
    assert(unit:propose { "other" }) -- so there is an old tick
    local expected = { "01 02:50:00", "01 02:50:00, 01 04:00:00" }
    for round = 1, 2 do
      unit:advance "1h"
      unit:upgrade(files.service(BODY .. OFTEN))
      assert.equal(expected[round], runs_after "10min")
      unit:upgrade(files.service(BODY))
    end
  end)

  it("moves to another time with an upgrade", function()
    local daily = 'service.every(S, "24h", "sweep", { at = "%s" })'
    open(daily:format "02:00")
    unit:advance "12h"
    unit:upgrade(files.service(BODY .. daily:format "03:00"))
    assert.equal("01 02:00:00, 02 03:00:00", runs_after "24h")
  end)

  it("runs once after an outage", function()
    local rig = assert(Rig.new(BODY .. OFTEN))
    rig:run("set_broken", false)
    assert.equal(0, rig.next_tick) -- the first tick starts the schedule
    rig:apply { elapsed = 0 }
    rig.time = rig.time + 86400 * 1000000
    rig:apply { elapsed = 1000 }
    rig:apply { elapsed = 1000 }
    assert.matches("^[%d :]+$", rig:ask "runs")
  end)

  it("is refused with a reason", function()
    for words, reason in pairs {
      ['"10min", "swep"'] = "expected a handler timer.swep",
      ['600, "sweep"'] = ":%d+: service.every: expected a period of at least",
      ['"24h", "sweep", { at = "2am" }'] = "expected a time in UTC",
      ['"10min"'] = "expected a service, a duration and a kind",
    } do
      assert.error_matches(function()
        open("service.every(S, " .. words .. ")")
      end, reason)
    end
    assert.error_matches(function()
      open("function S:init() " .. OFTEN .. " end")
    end, "at the top of a file")
  end)
end)

describe("lint, on the period of a recurring timer", function()
  it("remarks on what a bare number means #slow", function()
    local report = assert(require("raft.lint").run { commands = 5,
      machine = files.service(OFTEN .. [[
        function S.timer:sweep() end
        function S.timer:other() end
        function S.command:ping() return true end
        service.every(S, 24 * 60 * 60 * 1000, "sweep")
        service.every(S, 30 * 60 * 1e6, "other")]]) })
    assert.is_nil(report.finding)
    local said = {}
    for _, remark in ipairs(report.remarks) do
      said[#said + 1] = remark.text:match "^service.every: (.*);"
    end
    assert.same({ "the period 86400000 counts as microseconds, so the timer"
      .. " sweep runs every 86.4 seconds", "the period 1800000000 counts as"
      .. " microseconds, so the timer other runs every 30 minutes" }, said)
  end)
end)
