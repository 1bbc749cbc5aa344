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
  function S.question:rung() return self.rung end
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

  it("jumps in a random run #slow", function()
    local result, most = run(STOPWATCH, {}), 0
    for _, text in pairs(result.driven.texts) do
      most = math.max(most, tonumber(text:match "%-%-> (%d+)$" or 0))
    end
    assert.is_true(most >= 2 and result.now < HOUR_US)
  end)
end)
