-- SPDX-License-Identifier: MIT
--
-- Runs Maelstrom's workloads on correct programs and on their broken twins.

local json = require "raft.internal.support.json"
local ordered = require "raft.ordered"
local raft = require "raft"
local topology = require "raft.internal.harness.workload.maelstrom.topology"

local PROGRAMS = { echo = "echo", ["unique-ids"] = "ids",
  broadcast = "broadcast", ["g-set"] = "broadcast", ["g-counter"] = "counter",
  ["pn-counter"] = "counter", kafka = "kafka", ["lin-kv"] = "kv",
  ["txn-list-append"] = "txn", ["txn-rw-register"] = "txn" }

local function run(options, bug, program, seed)
  local file = PROGRAMS[options.name]
  local fault = (file == "broadcast" or file == "echo") and "partition"
  options.rate = options.rate or 100
  return raft.scenario { duration = "1s", latency = "5ms",
    program = program or "spec/sim/maelstrom/programs/" .. file .. ".lua",
    program_options = { bug = bug },
    workload = raft.workload.maelstrom(options),
    nemesis = raft.nemesis[fault or "crash"] { every = "600ms",
      lasts = "100ms" } }:run { seed = seed or 1 }
end

local function first_failure(name, bug, pattern)
  for seed = 1, 10 do
    local result = run({ name = name }, bug, nil, seed)
    if result.violation and result.violation.text:find(pattern or "") then
      return result
    end
  end
  error("no seed has failed with " .. (pattern or "any text"))
end

-- The workload, the bug, and a pattern for the sentence.
local TWINS = {
  { "echo", "text", 'sent "echo 1", but got "hello" back' },
  { "unique-ids", "forgets", "two requests got the same id" },
  { "broadcast", "no_retry", "did not reach every member", is_liveness = true },
  { "broadcast", "one_hop", "did not reach every member", is_liveness = true },
  { "broadcast", "invents", "what nobody had written" },
  { "g-set", "no_retry", "did not reach every member", is_liveness = true },
  { "g-counter", "no_cas", "additions make [^;]+$", is_liveness = true },
  { "g-counter", "doubles", "additions make [^;]+$" },
  { "g-counter", "stale_read", "stale read from seq%-kv", is_liveness = true },
  { "pn-counter", "no_cas", "additions make", is_liveness = true },
  { "kafka", "no_cas", "two messages have the same offset" },
  { "kafka", "twice", "one message has two offsets" },
  { "kafka", "skips", "passed over a message" },
  { "kafka", "repeats", "goes back to an earlier offset" },
  { "kafka", "hides_last", "missing in the end", is_liveness = true },
  { "kafka", "invents", "nobody has sent" },
  { "kafka", "sums", "no client has committed" },
  { "lin-kv", "seq-kv", "not linearizable.*stale read from seq%-kv" },
  { "lin-kv", "lww-kv", "not linearizable.*answers$" },
  { "txn-list-append", "no_cas", "not strict%-serializable" },
  { "txn-rw-register", "false_abort", "aborted read %(G1a%)" },
}

describe("workload.maelstrom", function()
  for name in ordered.pairs(PROGRAMS) do
    it("passes a correct program for " .. name, function()
      local result = run { name = name }
      assert.is_true(result.ok and not result.doubts, tostring(result))
    end)
  end

  for _, row in ipairs(TWINS) do
    it(("explains the bug %s in %s"):format(row[2], row[1]), function()
      local result = first_failure(row[1], row[2], row[3])
      assert.equal(row.is_liveness, result.detail.is_liveness or nil)
      assert.is_true(#result.detail.counterexample.operations <= 8)
    end)
  end

  it("names what an answer lacks", function()
    assert.matches('expected the type "echo_ok", got {',
      first_failure("echo", "type").violation.text)
  end)

  it("names a list with the wrong name, or in place of a map", function()
    for name, text in pairs { broadcast = 'expected a list as "messages"',
                              kafka = 'expected "msgs": {KEY' } do
      assert.matches(text, run({ name = name }, nil, function(node)
        node:on("request", function(request)
          node:reply(request, { type = request.command.type .. "_ok",
            offset = 1, msgs = { { { 1, 1 } } } })
        end)
      end).violation.text)
    end
  end)

  it("names the steps of the workload's own model", function()
    assert.matches('expected a step %["w"', run({ name = "txn-rw-register" },
      nil, function(node)
        node:on("request", function(request)
          node:reply(request, { type = "txn_ok", txn = { { "r", 1, { 2 } } } })
        end)
      end).violation.text)
  end)

  it("allows outdated polls, and a commit that fails half way", function()
    local result = run({ name = "kafka" }, "one_lags")
    assert.is_true(result.ok, tostring(result))
    result = run({ name = "kafka" }, "half_commit") -- each commit fails
    assert.is_nil(result.violation)
    assert.matches("no commit_offsets succeeded", result.unknown)
  end)

  it("reads each log about once in the end", function()
    local sends, finals = 0, 0
    local result = run { name = "kafka", max_writes_per_key = 1 }
    for _, op in ipairs(result.history.operations) do
      sends = sends + (op.f == "send" and op.outcome == "ok" and 1 or 0)
      finals = finals + (type(op.process) == "string" and 1 or 0)
    end
    assert.is_true(sends > 10 and finals >= sends and finals <= sends + 3)
  end)

  it("finds a falling offset, and a refused message in a log", function()
    local workload = raft.workload.maelstrom { name = "kafka" }
    local history = require("raft.history").new()
    history:ok(history:invoke(1, "send", "b", 1, 1), 9, 2)
    history:ok(history:invoke(1, "send", "b", 2, 3), 8, 4)
    assert.matches("a lower offset", (select(2, workload:judge(history))))
    history:fail(history:invoke(1, "send", "a", 3, 5), 6)
    history:ok(history:invoke(1, "poll", nil, { a = 0 }, 7),
      { a = { { 0, 3 } } }, 8)
    assert.matches("nobody has sent", (select(2, workload:judge(history))))
  end)

  it("does not pass a member without a final read", function()
    local sum = 0
    assert.matches("did not succeed", run({ name = "g-counter" }, nil,
      function(node)
        node:on("request", function(request)
          local body = request.command
          sum = sum + (body.delta or 0)
          if node.id ~= 2 then
            node:reply(request, { type = body.type .. "_ok", value = sum })
          end
        end)
      end).unknown)
  end)

  it("counts an addition of unknown outcome whole, or not at all", function()
    local workload = raft.workload.maelstrom { name = "pn-counter" }
    local good = {}
    for sum = -4, 8 do
      local history = require("raft.history").new()
      history:ok(history:invoke(1, "add", nil, 2, 1), nil, 2)
      history:invoke(2, "add", nil, 4, 3)
      history:invoke(3, "add", nil, -3, 4)
      history:ok(history:invoke("final-1", "read", nil, nil, 5), sum, 6)
      good[#good + 1] = workload:judge(history) and sum or nil
    end
    assert.same({ -1, 2, 3, 6 }, good)
  end)

  it("doubts a program that refuses all writes", function()
    assert.matches("no write succeeded",
      run({ name = "lin-kv" }, "refuses").unknown)
  end)

  it("does not pass transactions that store nothing", function()
    assert.matches("no transaction has seen", run({ name = "txn-rw-register",
      consistency_models = "read-uncommitted" }, nil, function(node)
      node:on("request", function(request)
        local own = {}
        for _, step in ipairs(request.command.txn) do
          step[3] = step[1] == "r" and own[step[2]] or step[3]
          own[step[2]] = step[3]
        end
        node:reply(request, { type = "txn_ok", txn = request.command.txn })
      end)
    end).unknown)
  end)

  it("blames time for timeouts, but not for refusals", function()
    local refused = run({ name = "lin-kv", availability = 1 }, "refuses")
    assert.matches("availability must be 1", refused.violation.text)
    assert.is_false(refused.detail.is_liveness)
    assert.is_true(run({ name = "echo" }, nil, function(node)
      node:on("request", function() end)
    end).detail.is_liveness)
  end)

  it("checks each of several levels", function()
    local function is_ok(levels)
      return run({ name = "txn-rw-register", consistency_models = levels },
        "false_abort").ok
    end
    assert.is_true(is_ok "read-uncommitted")
    assert.is_false(is_ok "read-committed, read-uncommitted")
  end)

  it("keeps clients with their members, and reads each once", function()
    local finals = {}
    local result = run({ name = "g-counter" }, nil, function(node)
      node:on("request", function(request)
        node:reply(request,
          { type = request.command.type .. "_ok", value = node.id })
      end)
    end)
    for _, op in ipairs(result.history.operations) do
      if type(op.process) == "string" then
        table.insert(finals, op.output)
      elseif op.output then
        assert.equal((op.process % 100 - 1) % 3 + 1, op.output)
        assert.equal(op.output, op.member)
      end
    end
    assert.same({ 1, 2, 3 }, finals)
  end)

  it("is the only one whose statistics name calls by their type", function()
    local function statistics(given)
      given.program = "spec/sim/maelstrom/programs/echo.lua"
      given.expect = { recovery = "1s" }
      return json.encode(raft.scenario(given):run {}.statistics)
    end
    assert.matches('"echo"', statistics { duration = "1s",
      workload = raft.workload.maelstrom { name = "echo" } })
    assert.matches('"propose"', statistics { run = function(cluster)
      cluster:client():propose { type = "echo" }
    end })
  end)

  it("has clients enough for 60 at a time", function()
    local result = raft.scenario { duration = "100ms", concurrency = 60,
      program = "spec/sim/maelstrom/programs/broadcast.lua",
      workload = raft.workload.maelstrom { name = "broadcast" } }:run {}
    assert.is_true(result.ok, tostring(result))
  end)

  it("gives each process its topology first, and once", function()
    local starts, topologies = 0, 0
    local result = raft.scenario { duration = "1s",
      workload = raft.workload.maelstrom { name = "broadcast", rate = 50 },
      nemesis = raft.nemesis.crash { every = "300ms", lasts = "10ms" },
      program = function(node)
        local is_first = true
        starts = starts + 1
        node:on("request", function(request)
          assert.equal(is_first, request.command.type == "topology")
          topologies, is_first = topologies + (is_first and 1 or 0), false
          node:reply(request, { type = request.command.type .. "_ok" })
        end)
      end }:run { seed = 1 }
    assert.matches("did not reach", result.violation.text)
    assert.is_true(starts > 3)
    assert.equal(starts, topologies)
  end)

  it("has Maelstrom's topologies", function()
    for shape, lists in pairs {
      grid = { { 2, 4 }, { 1, 3, 5 }, { 2 }, { 1, 5 }, { 2, 4 } },
      line = { { 2 }, { 1, 3 }, { 2 } },
      total = { { 2, 3 }, { 1, 3 }, { 1, 2 } },
      tree3 = { { 2, 3, 4 }, { 1, 5 }, { 1 }, { 1 }, { 2 } },
    } do
      assert.same(lists, topology.request(shape, #lists).topology)
    end
  end)

  it("refuses bad options, and a cluster without a program", function()
    for name, value in pairs { rate = -1, availability = "total",
                               consistency_models = "strong" } do
      assert.error_matches(function()
        raft.workload.maelstrom { name = "echo", [name] = value }
      end, "workload.maelstrom: option " .. name)
    end
    assert.matches("needs the option program", raft.scenario { workload =
      raft.workload.maelstrom { name = "echo" } }:run {}.not_applicable)
  end)
end)
