-- SPDX-License-Identifier: MIT
--
-- Tests workload.exactly_once, and the reports of a guilty operation.

local culprit = require "raft.internal.harness.scenario.result.culprit"
local raft = require "raft"
local report = require "raft.report"
local summary = require "raft.internal.chaos.directory.summary"

local function run(workload)
  return raft.scenario { machine = "raft.kv", duration = "1s",
    workload = workload }:run { seed = 1 }
end

-- Operation 1003 has 'count' effects, and its call returns 'answer'. The
-- function 'read' gets the effects, and the seconds since the first read.
local function shop(count, answer, read)
  local ids, began = {}, nil
  return run(raft.workload.exactly_once {
    call = function(_, id)
      for _ = 1, id == 1003 and count or 1 do
        table.insert(ids, id)
      end
      if id == 1003 then
        return answer[1], "no", answer[2]
      end
      return true
    end,
    effects = function(_, cluster)
      began = began or cluster:now()
      if read then
        return read(ids, (cluster:now() - began) / 1e6)
      end
      return ids, 0
    end,
  })
end

local function late(id, delay, pending)
  return function(ids, seconds)
    if id and seconds >= delay then
      table.insert(ids, id)
      id = nil
    end
    return ids, id and pending or 0
  end
end

describe("workload.exactly_once", function()
  it("names the jobs that stand still, also in the summary", function()
    local result = shop(0, { true }, function(ids) return ids, 1 end)
    assert.is_nil(result.violation)
    assert.matches("is inconclusive: .* without an effect: 1003%.",
      summary.text({}, result, ""))
  end)

  it("allows each outcome its number of effects", function()
    for _, row in ipairs {
      { { true }, { false, true, false } },
      { { false }, { true, true, false } },
      { { nil, "timeout" }, { true, true, false } },
      { { nil, "failed" }, { true, false, false } },
      { { nil, "unreachable" }, { true, false, false } },
      { { nil, "not_leader" }, { true, false, false } },
    } do
      for count = 0, 2 do
        local result = shop(count, row[1])
        assert.equal(row[2][count + 1], result.ok)
        assert(result.ok or result.violation.operation == 3)
      end
    end
  end)

  it("passes the manual's example, but not a retry without a key", function()
    local file = assert(io.open "docs/chaos.md")
    local code = file:read "*a":match "## Test exactly%-once.-```lua\n(.-)```"
    file:close()
    local function result_of(text)
      return assert((rawget(_G, "loadstring") or load)(text))():run { seed = 5 }
    end
    assert.is_true(result_of(code).ok)
    local retries = code:gsub("(client:try[^\n]*)%)",
      '%1, { timeout = "200ms" }) or %1)')
    assert.matches("has 2 effects", result_of(retries).violation.text)
  end)

  it("finds an effect that nobody asked for", function()
    assert.equal("no operation 7 was sent, but it has 1 effect",
      shop(1, { true }, late(7, 0, 0)).violation.text)
    assert.equal("no operation \\x1B[2J was sent, but it has 1 effect",
      shop(1, { true }, late("\27[2J", 0, 0)).violation.text)
  end)

  it("waits for unfinished jobs, and then for the quiet time", function()
    for delay, pending in pairs { [20] = 1, [1.5] = 0 } do
      assert.is_true(shop(0, { true }, late(1003.0, delay, pending)).ok)
      assert.equal("operation 1003 was acknowledged, but has 2 effects",
        shop(1, { true }, late("1003", delay, pending)).violation.text)
    end
  end)

  it("is inconclusive without final effects, but for a duplicate", function()
    local stuck = late(1003, 99, 1)
    assert.matches("unfinished jobs is 1", shop(0, { true }, stuck).unknown)
    assert.matches("2 effects", shop(2, { true }, stuck).violation.text)
    assert.matches("cannot be read: 503",
      shop(1, { true }, function() return nil, 503 end).unknown)
  end)

  it("is inconclusive without an acknowledgement", function()
    assert.matches("nothing was tested", raft.scenario { machine = "raft.kv",
      duration = "1s", nemesis = raft.nemesis.partition {},
      workload = raft.workload.exactly_once { call = function() end,
        effects = function() return {}, 0 end } }:run { seed = 1 }.unknown)
  end)

  it("rejects results that could hide a mistake", function()
    assert.matches("call: expected true", shop(1, { 503 }).violation.text)
    assert.matches("expected the number of unfinished jobs",
      shop(1, { true }, function(ids) return ids end).violation.text)
    assert.matches("expected a list of ids",
      shop(1, { true }, function() return { a = 1 }, 0 end).violation.text)
  end)
end)

describe("a guilty operation", function()
  local function blame(choose)
    return run {
      client = function(_, cluster, process)
        local history = cluster:history()
        history:ok(history:invoke(process, "pay", nil, "pay-" .. process, 1e6),
          nil, 2e6)
      end,
      judge = function(_, history)
        return nil, "wrong", { operation = choose(history.operations[2]) }
      end,
    }
  end

  it("is named by any judge", function()
    assert.equal(2, blame(function(op) return op end).violation.operation)
    assert.equal(2, blame(function() return 2 end).violation.operation)
    local other = blame(function() return "pay" end).violation
    assert.same({ "wrong" }, { other.text, other.operation })
  end)

  it("is named by the workloads of the services", function()
    local history = require("raft.history").new()
    history:ok(history:invoke(1, "put", "q", "a", 1), 1, 2)
    history:fail(history:invoke("final", "take", "q", 1, 3), 4)
    local _, _, detail = raft.workload.jobs {}:judge(history)
    assert.same({ operation = 1 }, detail)
  end)

  it("opens the reports, up to the last line about it", function()
    local result = blame(function(op) return op end)
    local function line(time, text)
      return { time = time, number = time, member = 2, term = 0,
        kind = "service.log", fields = { text = text } }
    end
    local shown = { nodes = 2, now = 20e6, names = { [2] = "worker" },
      operations = {}, violation = result.violation,
      faults = { { name = "pause", targets = { 2 }, from = 8e6, to = 9e6 } },
      records = { line(8e6, "charging pay-2"), line(15e6, "charging pay-22") } }
    culprit.show(shown, result)
    local text = summary.text(shown, result, "")
    assert.matches("at 1.000 s: page.html#t=5.250s&w=9.500s", text)
    assert.matches("pause worker, 8.000 s", text)
    assert.matches("worker, at 8.000 s: charging pay%-2\n", text)
    local _, page = report.html(shown)
    assert.matches('"names":[false,"worker"],\n"focus":[500000,', page, 1, true)
  end)
end)

describe("an operation of exactly_once that looks like a read", function()
  it("counts as a write, since it has an effect", function()
    local ids = {}
    local result = raft.scenario { machine = "raft.kv", duration = "1s",
      workload = raft.workload.exactly_once {
        call = function(client, id) -- like GET /order?id=1001
          table.insert(ids, id)
          return client:try("query", { "get", "k" })
        end,
        effects = function() return ids, 0 end } }:run { seed = 1 }
    assert.is_true(result.ok)
    assert.is_nil(result.doubts)
  end)
end)
