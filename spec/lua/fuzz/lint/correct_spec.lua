-- SPDX-License-Identifier: MIT
--
-- The way in which lint makes calls and time must not fail a correct machine.

local files = require "spec.lua.harness.unit.files"
local lint = require "raft.lint"

local function run(path)
  return assert(lint.run { machine = path, commands = 20, time = "10min" })
end

local DEADLINE = [[
  function S:init() self.ends = 0 end
  function S.command:start()
    self.ends = self:time() + 5000000
    self:after("5s", "finish")
  end
]]

describe("lint #long", function()
  after_each(files.remove)

  it("runs no timer before its time", function()
    assert.is_nil(run(files.service(DEADLINE .. [[
      function S.timer:finish() assert(self:time() >= self.ends) end
    ]])).finding)
  end)

  local function weekly(body)
    return files.service([[
      function S.command:noop() end
      function S.commands() return { "noop" } end
      require("raft.service").every(S, "7d", "report")
      function S.timer:report() ]] .. body)
  end

  it("waits for a recurring timer", function()
    assert.same({}, run(weekly "end").warnings)
    assert.matches("field 'x'", run(weekly "self.x.y = 1 end").warnings[1].text)
  end)

  it("only remarks on a recurring timer that it cannot reach #full", function()
    local report = run(weekly [[end function S.timer:often() end
      require("raft.service").every(S, "1min", "often")]])
    assert.same({}, report.warnings)
    assert.matches("before the recurring timer report", report.remarks[1].text)
  end)

  it("keeps the time of a timer in a saved spec", function()
    local found = run(files.service(DEADLINE .. [[
      function S.timer:finish() assert(self:time() < self.ends, "due") end
    ]])).finding
    local function call(_, body) body() end
    local compile = rawget(_G, "loadstring") or load
    assert.error_matches(function()
      compile("local describe, it = ...\n" .. found.spec)(call, call)
    end, ": due")
  end)

  it("passes a long job that does one piece in each tick", function()
    local report = run(files.service [[
      function S:init() self.left = 0 end
      function S.command:start() self.left = 20000; self:after(0, "work") end
      function S.timer:work()
        self.left = self.left - 1
        if self.left > 0 then self:after(0, "work") end
      end]])
    assert.is_nil(report.finding)
    assert.matches("many ticks in a row", report.remarks[1].text)
  end)

  it("passes a machine whose commands need time between them", function()
    assert.is_nil(run(files.service [[
      function S:init() self.last = 0 end
      function S.command:hit()
        if self:time() - self.last < 500 then self:refuse "invalid" end
        self.last = self:time()
      end]]).finding)
  end)

  it("gives no answer as an argument to a query that cannot wait", function()
    assert.is_nil(run(files.machine [[
      local M = {}
      function M.new() return setmetatable({}, { __index = M }) end
      function M:apply(_, entry) self.time = entry.time end
      function M:query(question)
        for _ = 1, question[2] do local _ = 1 end
        return self.time
      end
      function M.questions(random) return { "top", random(3) } end
      return M]]).finding)
  end)

  it("names the handlers if it fails because none has succeeded", function()
    local report = run(files.service [[
      function S.command:add() self:refuse "denied" end]])
    assert.equal("unexercised", report.finding.kind)
    assert.equal("never_succeeded", report.warnings[1].kind)
  end)
end)
