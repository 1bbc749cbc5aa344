-- SPDX-License-Identifier: MIT
--
-- Tests the workload list_append, and that its histories have the form of
-- Elle's published examples (spec/fixture/elle).

local NIL = require("raft.core").null
local edn = require "raft.internal.checker.history.edn"
local history_file = require "raft.internal.checker.history.file"
local input = require "raft.internal.support.input"
local raft = require "raft"
local whole_file = require "spec.support.whole_file"

-- Returns the fields of a line as EDN text with single spaces, so that a
-- keyword differs from a string, and nil from [].
local function fields_of(line)
  line = line:gsub("[%s,]+", " "):gsub("%[ ", "["):gsub(" %]", "]")
  return { index = tonumber(line:match ":index (%d+)"),
    process = line:match ":process (%S+)", type = line:match ":type (%S+)",
    value = line:match ":value (%b[])" }
end

local function events_of(text)
  local list = {}
  for line in text:gmatch "[^\n]+" do
    list[#list + 1] = fields_of(line)
  end
  return list
end

describe("a history of transactions", function()
  for _, name in ipairs { "paper-example", "list-append-gh-30" } do
    it("is written as Elle's " .. name, function()
      local history, open, published = raft.history.new(), {}, {}
      for line in io.lines("spec/fixture/elle/" .. name .. ".edn") do
        local event = assert(edn.read(line))
        for _, step in ipairs(event.value) do
          step[3] = step[3] ~= NIL and step[3] or nil
        end
        if event.type == "invoke" then
          open[event.process] = history:invoke(event.process, "txn", nil,
            event.value)
        else
          history:ok(open[event.process], event.value)
        end
        published[#published + 1] = fields_of(line)
        published[#published].index = #published - 1
      end
      assert.is_true(#published >= 8)
      assert.same(published, events_of(history_file.text(history, "edn")))
    end)
  end

  it("repeats the steps that failed, and has only numbered processes",
    function()
    local history, path = raft.history.new(), os.tmpname()
    finally(function() os.remove(path) end)
    history:info(history:invoke(4, "txn", nil, { { "append", 1, 2 } }, 1), 2,
      "timeout")
    history:fail(history:invoke("final", "txn", nil, { { "r", 1 } }, 3), 4)
    assert(history:write(path, "edn",
      { { name = "kill", targets = { 1 }, from = 1, to = 2 } }))
    local lines = {}
    for line in io.lines(path) do
      lines[#lines + 1] = line
    end
    assert.equal(4, #lines)
    assert.equal("{:index 1, :process 4, :type :info, :f :txn, :value"
      .. ' [[:append 1 2]], :time 2000, :error "timeout"}', lines[2])
    assert.equal("{:index 3, :process 5, :type :fail, :f :txn, :value"
      .. " [[:r 1 nil]], :time 4000, :process-name \"final\"}", lines[4])
  end)
end)

describe("workload.list_append", function()
  local scenario = raft.scenario { machine = "raft.machines.lists",
    duration = "2s", workload = raft.workload.list_append { timeout = "200ms" },
    nemesis = raft.nemesis.crash { target = "leader" } }

  it("is strictly serializable, also in a replay", function()
    local result = scenario:run { record = true }
    for _, one in ipairs { result, scenario:of_schedule(result.schedule):run() }
    do
      assert.same({ true, "strict-serializable" },
        { one.ok, one.detail.isolation })
    end
  end)

  it("leaves a history that is too long to luaraft check", function()
    local transactions = require "raft.internal.checker.transactions"
    local most = transactions.JUDGED_MAX
    finally(function() transactions.JUDGED_MAX = most end)
    transactions.JUDGED_MAX = 10
    assert.matches("at most 10 transactions", scenario:run().unknown)
  end)

  it("explains the anomaly of a wrong machine, also on the page", function()
    local path = os.tmpname()
    finally(function()
      os.remove(path)
      os.remove(path .. ".lua")
    end)
    local text = assert(input.read "lua/raft/machines/lists.lua")
    whole_file.write(path .. ".lua",
      (text:gsub("return copy", "copy[#copy] = nil return copy")))
    local result = raft.scenario { machine = path .. ".lua", duration = "1s",
      workload = raft.workload.list_append {} }:run()
    assert.matches("^list_append: not strict%-serializable: lost%-append",
      result.violation.text)
    assert.matches("comes before itself", tostring(result))
    assert.matches('<div class="back">.*comes before itself',
      (select(2, result:page())))
  end)

  it("has a page on which keys and processes stay text", function()
    local history = raft.history.new()
    for _, keys in ipairs { { "<i>", "y" }, { "y", "<i>" } } do
      local steps = { { "r", keys[1], {} }, { "append", keys[2], 1 } }
      history:ok(history:invoke("<i>", "txn", nil, steps), steps)
    end
    local html =
      require("raft.internal.harness.report.anomalies").section { anomalies =
      require("raft.check").transactions(history).counterexample.examples }
    assert.matches("&lt;i&gt;", html)
    assert.is_nil(html:find "<i>")
  end)

  it("reads beginnings of the final lists, with its own appends", function()
    local operations, final, reads = scenario:run().history.operations, {}, 0
    for _, operation in ipairs(operations) do
      if operation.process == "final" then
        local step = operation.output[1]
        final[step[2]] = table.concat(step[3], " ")
      end
    end
    for _, operation in ipairs(operations) do
      local own = {}
      for _, step in ipairs(operation.output or {}) do
        local key, value = step[2], step[3]
        if step[1] == "append" then
          own[key] = value
          assert.matches("%f[%d]" .. value .. "%f[%D]", final[key])
        else
          local text = table.concat(value, " ")
          assert.equal(text, final[key]:sub(1, #text))
          assert.equal(own[key] or value[#value], value[#value])
          reads = reads + 1
        end
      end
    end
    assert.is_true(reads > 50)
  end)

  it("has the same history when its run is replayed", function()
    local result = scenario:run { record = true }
    local again = scenario:of_schedule(result.schedule):run()
    assert.equal(result.history:count(), again.history:count())
    for i, operation in ipairs(result.history.operations) do
      assert.same(operation.output, again.history.operations[i].output)
    end
  end)

  it("refuses an answer that is no list of numbers", function()
    for _, answer in ipairs { false, {}, { "12" }, { { "1" } } } do
      assert.error_matches(function()
        raft.workload.list_append {}:observe("txn", answer, { { "r", 1 } })
      end, "expected a list of numbers for read 1")
    end
  end)
end)
