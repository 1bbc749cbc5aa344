-- SPDX-License-Identifier: MIT
--
-- When a task ends, how an operator ends it, and what lint remarks on.

local Rig = require "spec.services.rig"
local drive = require "raft.drive"
local lint = require "raft.lint"
local listed = require "spec.services.records.listed"
local warnings = require "raft.internal.member.watcher.warnings"
local workshop = require "spec.support.workshop"

local INDEXES = 'indexes = { n = { "n" }, x = { records.from "n" } }'
local TASK = [[
  records.task(S, "t", records.delete, function(self)
    if self.is_closed then self:refuse "closed" end
  end)
  function S.command:close(is_closed) self.is_closed = is_closed end
  function S.command:start(index, key)
    records.start(self, "t", key, self.items:by(index))
  end
]]

local function tick(rig, count)
  for _ = 1, count do
    listed.tick(rig)
  end
end

describe("the end of a task", function()
  it("comes after a record that follows the last one", function()
    local rig = listed.open(INDEXES, nil, TASK)
    for _, index in ipairs { "key", "n", "x" } do
      for ticks = 2, 3 do -- after 3, its last function has refused
        rig:run("close", true)
        rig:run("put", { n = 1 })
        rig:run("start", index)
        tick(rig, ticks)
        assert.equal(0, rig:ask "size")
        rig:run("put", { n = 1 })
        rig:run "close"
        rig:run "timers.retry"
        listed.settle(rig)
        assert.equal(0, rig:ask "size")
      end
    end
  end)

  it("follows a refusal and an upgrade, even without the index", function()
    local rig = listed.open(INDEXES, { { n = 1 } }, TASK)
    rig:run("close", true)
    rig:run("start", "n")
    tick(rig, 3)
    assert.matches("^refused", rig:ask("timers.tasks").tasks[1].error)
    rig:run "close"
    rig:upgrade(listed.source("", TASK))
    listed.settle(rig)
    assert.same({ tasks = {} }, rig:ask "timers.tasks")
  end)

  it("comes with timers.drop, in pages", function()
    local rig = listed.open(INDEXES, { { n = 1 } }, TASK)
    for key = 1, 103 do
      rig:run("start", "n", key)
    end
    assert.same({ count = 0 }, rig:run("timers.drop", { kind = "t" }))
    assert.same({ count = 1 },
      rig:run("timers.drop", { kind = "t", key = "7", tasks = true }))
    local page = rig:run("timers.drop", { kind = "t", tasks = true })
    assert.same({ 100, { count = 2 } },
      { page.count, (rig:run("timers.drop", page.rest)) })
    listed.settle(rig)
    assert.equal(1, rig:ask "size")
  end)
end)

describe("the option batch", function()
  it("is an integer from 1 to 128", function()
    for _, options in ipairs { "batch = 0", "batch = 1.5", "size = 1" } do
      assert.matches("from 1 to 128, got " .. options, (select(2, Rig.new(
        'require("raft.records").task(S, "t", print, {' .. options .. "})"))))
    end
  end)
end)

describe("a driven run #slow", function()
  it("goes on while a task feeds itself for long", function()
    local path = workshop.write(Rig.file_of [[
      local records = require "raft.records"
      records.define(S, "items")
      records.task(S, "t", function(self, item)
        assert(item.id < 1500, "the last record")
        self.items:put {}
      end)
      function S.command:go()
        if self.items:put({}).id == 1 then
          records.start(self, "t", nil, self.items)
        end
      end
      function S.commands() return { "go" } end]])
    finally(function() os.remove(path) end)
    local steps = {}
    for i = 1, 60 do
      steps[i] = { "call", i }
    end
    local result = drive.scenario { machine = path, members = 1,
      steps = steps }:run()
    assert.equal(#steps, #result.driven.steps)
    assert.matches("the last record", warnings.of(result.watched)[1].text)
    assert.matches("task t feeds itself",
      table.remove(warnings.remarks(result.watched)).text)
  end)
end)

describe("lint #long #all", function()
  it("names a task that feeds itself, and a costly batch", function()
    local path = workshop.write(Rig.file_of([[
      require "raft.atomic"
      local records = require "raft.records"
      local function copy(self, item, key, from)
        if item.id < 5 then from:put { n = item.n } end
      end
      local function work() local _ = ("x"):rep(1024):rep(4096) .. "y" end
      local function define(kind, ...)
        records.define(S, kind, { ]] .. INDEXES .. [[ })
        records.task(S, kind, ...)
      end
      define("plain", copy) define("computed", copy) define("bounded", copy)
      define("costly", work) define("small", work, { batch = 1 })
      function S:start(kind, index, options)
        for n = 1, 3 do self[kind]:put { n = n } end
        records.start(self, kind, nil, self[kind]:by(index),
          options or { reverse = false })
      end
      function S.command:go()
        if self.plain:count() > 0 then return end
        self:start("plain", "n") self:start("computed", "x")
        self:start("bounded", "key", { max = 3 })
        self:start("costly", "key") self:start("small", "key")
      end
      function S.commands() return { "go" } end]]))
    local report, texts = lint.run { machine = path, commands = 20 }, {}
    os.remove(path)
    for _, remark in ipairs(report.remarks) do
      texts[#texts + 1] = remark.text:match "task (%a+ feeds) itself"
        or remark.text:match "task (%a+) took .* { batch = 1 }"
    end
    table.sort(texts)
    assert.same({ "computed feeds", "costly", "plain feeds" }, texts)
    assert.same({}, report.warnings)
  end)
end)
