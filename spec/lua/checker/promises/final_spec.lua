-- SPDX-License-Identifier: MIT
--
-- The final reads of a workload: who makes them, when they end, and that a run
-- without them does not pass.

local facts = require "raft.internal.chaos.evidence.facts"
local final = require "raft.internal.harness.workload.final"
local history = require "raft.history"
local limits = require "raft.internal.support.user_code.limits"
local members = require "raft.internal.chaos.external.members"
local raft = require "raft"
local shrink = require "raft.internal.harness.scenario.result.shrink"
local user_line = require "raft.internal.support.user_code.user_line"

local workload = raft.workload

-- Makes a history from rows { process, f, input, output, outcome }.
local function history_of(rows)
  local h = history.new()
  h.isolation = "serializable"
  for _, row in ipairs(rows) do
    local number = h:invoke(row[1], row[2], 1, row[3])
    if row[5] then
      h[row[5]](h, number)
    else
      h:ok(number, row[4])
    end
  end
  return h
end

describe("the judge of a workload", function ()
  for _, row in ipairs { { "set", "add", "read", { 7 } },
      { "append", "append", "read", { 7 } },
      { "queue", "enqueue", "dequeue", 7 } } do
    local name, write, read, answer = row[1], row[2], row[3], row[4]

    local function judge(...)
      return workload[name] {}:judge(history_of { { 1, write, 7 }, ... })
    end

    it(name .. " fails without a final read", function ()
      for _, process in ipairs { 2, "finalizer", "final-up", "final-1x" } do
        local ok, message = judge { process, read, nil, answer }
        assert.is_false(ok)
        assert.matches("^" .. name .. ": no final read follows", message)
      end
      assert.is_false((judge { "final", read, nil, nil, "fail" }))
    end)

    it(name .. " is content with the final read of one member", function ()
      assert.is_true(judge({ "final", read, nil, answer },
        { "final-2", read, nil, nil, "fail" }))
    end)
  end

  it("points at a duplicate's write and its first read", function ()
    local h = history_of { { 1, "append", 7 }, { 1, "read", nil, { 7 } },
      { 1, "read", nil, { 7, 7 } }, { "final", "read", nil, { 7, 7 } } }
    local _, message, detail = workload.append {}:judge(h)
    assert.matches("is there twice: operation 3,", message)
    assert.same({ h:operation(1), h:operation(3) },
      detail.counterexample.operations)
  end)

  it("points at the operations that break other invariants", function ()
    for name, rows in pairs {
      set = { { 1, "read", nil, { 7 } }, { "final", "read", nil, { 7 } } },
      counter = { { 1, "read", nil, 7 }, { "final", "read", nil, 7 } },
      queue = { { 1, "dequeue", nil, 7 } },
      bank = { { 1, "read", nil, { 7 } } },
    } do
      local _, _, detail = workload[name] {}:judge(history_of(rows))
      assert.equal(1, detail.counterexample.operations[1].process, name)
    end
  end)

  it("prints no control characters of an answer", function ()
    assert.matches('set: "\\u001b[2J" of 1 was never added', select(2,
      workload.set {}:judge(history_of {
        { "final", "read", nil, { "\27[2J" } } })), 1, true)
  end)

  it("needs no final read after Ctrl-C", function ()
    local h = history_of { { 1, "add", 7 } }
    h.is_cut_short = true
    assert.is_true(workload.set {}:judge(h))
  end)

  it("ignores final reads that Ctrl-C may have kept from converging",
    function ()
    local h = history_of { { 1, "add", 7 }, { "final", "read", nil, {} } }
    h.is_cut_short = true
    assert.is_nil((workload.set { promises = { "no-lost-writes" } }:judge(h)))
  end)

  it("needs a queue to be emptied, but not at a silent member", function ()
    local rows = { { 1, "enqueue", 7 }, { 1, "enqueue", 8 },
      { 2, "dequeue", nil, nil, "info" }, { "final", "dequeue", nil, 8 } }
    assert.is_false((workload.queue {}:judge(history_of(rows))))
    rows[5] = { "final", "dequeue" }
    rows[6] = { "final-2", "dequeue", nil, nil, "fail" }
    assert.is_true(workload.queue {}:judge(history_of(rows)))
  end)

  it("lets a run shrink to one loss, but not to no final read", function ()
    local function wording(made, rows)
      local _, text, detail = made:judge(history_of(rows))
      return shrink.wording_of { detail = detail,
        violation = { name = "workload", text = text } }
    end
    local set, add = workload.set {}, { 1, "add", 7 }
    local read = { "final", "read", nil, {} }
    local two = wording(set, { add, { 1, "add", 8 }, read })
    assert.equal(two, wording(set, { add, read }))
    assert.not_equal(two, wording(set, { add }))

    local function txn(process, step)
      return { process, "txn", { step }, { step } }
    end
    local lists, append = workload.list_append {}, txn(1, { "append", 1, 7 })
    read = txn("final", { "r", 1, {} })
    assert.equal(wording(lists, { append, read }),
      wording(lists, { append, txn(1, { "r", 1, { 9 } }), read }))
  end)
end)

-- Runs members that share the function 'answer', which takes the command, the
-- member's id, and whether the clients have stopped.
local function run(made, answer, isolation)
  local is_over, finish = false, made.finish
  function made.finish(self, cluster)
    is_over = true
    if isolation then
      user_line.unwrap(cluster).handle.isolation = function ()
        return isolation
      end
    end
    finish(self, cluster)
  end
  return raft.scenario { members = 2, duration = "500ms", workload = made,
    program = function (node)
      node:on("request", function (request)
        node:reply(request, answer(request.command, node.id, is_over))
      end)
    end }:run { seed = 1 }
end

describe("the final reads", function ()
  it("end at a queue that delivers an element for ever", function ()
    local last
    local result = run(workload.queue { promises = { "at-least-once" } },
      function (command)
        last = command[3] or last
        return last
      end)
    assert.matches("expected queue %d+ to become empty at the end, got 1000",
      result.violation.text)
  end)

  it("end at one member that delivers an element for ever", function ()
    local function constant(value)
      return function ()
        return value
      end
    end
    local cluster = { member_count = 2, now = constant(0), client = constant {},
      handle = { servers = constant { 1, 2 }, pin = constant() } }
    local count = 0
    assert.error_matches(function ()
      final.run(cluster, { name = "queue", drains = true, converge = 0,
        operations = { { key = 1 } }, perform = function (_, process)
          count = count + 1
          return true, process == "final-2" and count < 2000 and 7 or nil
        end })
    end, "expected queue 1 to become empty")
  end)

  it("begin with linearizable ones, also among stale reads", function ()
    local result = raft.scenario { machine = "raft.kv", duration = "1s",
      workload = workload.counter { read = "stale",
        promises = { "replicas-agree" } } }:run { record = true }
    local is_stale = {}
    for _, row in ipairs(result.schedule.schedule) do
      if row.op and row.op.process then
        is_stale[row.op.process] = row[3] == "stale"
      end
    end
    assert.same({ false, true }, { is_stale.final, is_stale["final-1"] })
  end)

  -- Returns a database whose first final reads of each key are empty.
  local function lagging(empty_reads)
    local lists, asked = {}, {}
    return function (command, _, is_over)
      local reads = {}
      for _, step in ipairs(command[2]) do
        local key = step[2]
        lists[key] = lists[key] or {}
        asked[key] = (asked[key] or 0) + (is_over and 1 or 0)
        if step[1] == "append" then
          table.insert(lists[key], step[3])
        elseif is_over and asked[key] <= empty_reads then
          reads[#reads + 1] = {}
        else
          local copy = {}
          for i, element in ipairs(lists[key]) do
            copy[i] = element
          end
          reads[#reads + 1] = copy
        end
      end
      return reads
    end
  end

  it("wait for a database that may be stale, until 'converge'", function ()
    local result = run(workload.list_append {}, lagging(3), "serializable")
    assert.is_true(result.ok, tostring(result))
    assert.is_true(result.now < 9e6)
    result = run(workload.list_append { converge = "1s" }, lagging(3),
      "serializable")
    assert.matches("not serializable: lost%-append", result.violation.text)
    assert.matches("not strict%-serializable: lost%-append",
      run(workload.list_append {}, lagging(1)).violation.text)
  end)

  it("are not taken for an endless loop after a long run", function ()
    local most = limits.LIMITS.run.instructions
    finally(function ()
      limits.LIMITS.run.instructions = most
    end)
    limits.LIMITS.run.instructions = 100000
    local result = raft.scenario { machine = "raft.machines.set",
      duration = "2s", workload = workload.set { pause = "1ms",
        promises = { "no-lost-writes" } } }:run { seed = 1 }
    assert.is_true(result.ok, tostring(result))
  end)

  it("have the limits of a judge only until they wait", function ()
    local result = raft.scenario { members = 1, run = function (cluster)
      user_line.unwrap(cluster).processes:use_limits(limits.LIMITS.judge)
      cluster:sleep "1ms"
      for _ = 1, 2 * limits.LIMITS.run.instructions do end
    end }:run()
    assert.matches("a loop without end", result.violation.text)
  end)
end)

describe("a final read that fails", function ()
  local function nothing() end

  -- Reads three keys of a service. 'process' gets the error 'code' for its
  -- first 'count' reads. Returns the keys that it has asked for.
  local function asked(given)
    local keys, now = "", 0
    local cluster = { member_count = 2, sleep = nothing,
      now = function () return now end, client = function () return {} end,
      handle = { kind = given.kind or "service", pin = nothing,
        servers = function () return { 1, 2 } end } }
    final.run(cluster, { name = "set", converge = 0, drains = given.drains,
      operations = { { f = "read", key = 1 }, { key = 2 }, { key = 3 } },
      perform = function (_, process, operation)
        if process == (given.process or "final") then
          keys, now = keys .. operation.key, now + (given.takes_us or 0)
          if #keys <= given.count then
            return given.ok, given.code or "unknown", "it is restarting"
          end
        end
        return true
      end })
    return keys
  end

  it("is repeated, and then fails with the service's error", function ()
    assert.equal("11123", asked { count = 2 })
    assert.error_matches(function ()
      asked { count = 3 }
    end, "read at the end, got unknown: it is restarting")
  end)

  it("is not repeated if it may have taken an element", function ()
    assert.equal("1123", asked { count = 1, drains = true, ok = false })
    assert.error_matches(function ()
      asked { count = 1, drains = true }
    end, "got unknown")
  end)

  it("is repeated after a timeout only for another service", function ()
    assert.equal("1123", asked { count = 1, takes_us = 1e7 })
    assert.error_matches(function ()
      asked { count = 1, takes_us = 1e7, kind = "program" }
    end, "got unknown")
  end)

  it("ends the reads at its member, unless it was refused", function ()
    assert.equal("111", asked { process = "final-2", count = 4 })
    assert.equal("11123",
      asked { process = "final-2", count = 4, code = "not_leader" })
  end)

  it("remains a member's error until that key is read", function ()
    local serves = stub(members, "serves")
    finally(function ()
      serves:revert()
    end)
    local h, parts = history.new(), { calls = { heard = { {} } },
      devices = { has_followed = nothing }, links = { count_stopped = nothing },
      actions = { evidence = nothing },
      fault_log = { records = { notes = {} } } }
    h:fail(h:invoke("final-1", "read", 1), nil, "not_leader")
    h:ok(h:invoke("final-1", "read", 2))
    assert.equal("not_leader", facts.collect(parts, h).members[1].final_error)
    h:ok(h:invoke("final-1", "read", 1))
    assert.is_nil(facts.collect(parts, h).members[1].final_error)
  end)
end)
