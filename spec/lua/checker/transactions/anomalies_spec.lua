-- SPDX-License-Identifier: MIT
--
-- Tests the checker of transactions on histories that are written by hand.

local check = require "raft.check"
local collect = require "raft.internal.checker.transactions.collect"
local dependencies = require "raft.internal.checker.transactions.dependencies"
local levels = require "raft.internal.checker.transactions.levels"
local raft = require "raft"
local reads = require "raft.internal.checker.transactions.reads"

local function A(key, element)
  return { "append", key, element }
end

local function R(key, ...)
  return { "r", key, { ... } }
end

-- Each transaction ends before the next begins.
local function history_of(txns)
  local history = raft.history.new()
  for i, steps in ipairs(txns) do
    local number = history:invoke(steps.process or i, "txn", nil, steps)
    if steps.outcome then
      history[steps.outcome](history, number)
    else
      history:ok(number, steps)
    end
  end
  return history
end

local function checked(level, txns)
  return (check.transactions(history_of(txns), { isolation = level }))
end

local function anomalies(level, txns)
  return table.concat(checked(level, txns).anomalies, " ")
end

describe("the checker of transactions", function()
  it("explains a write skew, which snapshot isolation allows", function()
    local txns = { { R "x", A("y", 1) }, { R "y", A("x", 2) } }
    assert.is_true(checked("snapshot-isolation", txns).valid)
    local result = checked("serializable", txns)
    assert.same({ false, "not" }, { result.valid, result.verdict })
    assert.equal([[
G2-item: a cycle in which two reads in a row miss writes, as in write skew

  T1 (process 1, committed): read key "x": []; append 1 to key "y"
  T2 (process 2, committed): read key "y": []; append 2 to key "x"

  T1 comes before T2, because T1 read key "x" without 2, which T2 appended.
  T2 comes before T1, because T2 read key "y" without 1, which T1 appended.
  So T1 comes before itself, which is impossible.]],
      raft.check_report.text(result))
  end)

  it("finds a long fork, and names the elements of each edge", function()
    local result = checked("snapshot-isolation", { { A("x", 1) }, { A("y", 2) },
      { R("x", 1), R "y" }, { R "x", R("y", 2) } })
    assert.same({ "G-nonadjacent" }, result.anomalies)
    assert.matches('T2 comes before T4, because T4 read key "y" up to 2, which'
      .. " T2 appended.", result.counterexample.text, 1, true)
    assert.matches('T2 appended 2 to key "x" after T1 appended 1',
      checked("read-uncommitted", { { A("x", 1), A("y", 4) },
        { A("x", 2), A("y", 3) }, { R("x", 1, 2), R("y", 3, 4) },
      }).counterexample.text, 1, true)
  end)

  it("finds reads that disagree", function()
    assert.equal("incompatible-order", anomalies("read-committed",
      { { A("x", 1) }, { A("x", 2) }, { R("x", 1) }, { R("x", 2) } }))
  end)

  it("lets a transaction with an unknown outcome commit late", function()
    local txns = { { A("x", 1), outcome = "info" }, { R "x" }, { R("x", 1) } }
    assert.is_true(checked("strict-serializable", txns).valid)
    txns[1].outcome = nil
    assert.equal("G-single-realtime", anomalies("strict-serializable", txns))
    txns[1].outcome = "fail"
    assert.equal("G1a", anomalies("strict-serializable", txns))
  end)

  it("takes no dirty read as proof of a commit", function()
    local txns = { { A("x", 1), A("y", 1), outcome = "info" },
      { A("x", 2), A("y", 2) }, { R("x", 1) }, { R("y", 2, 1) } }
    assert.equal("", anomalies("read-uncommitted", txns))
    assert.equal("G0", anomalies("read-committed", txns))
  end)

  it("names no allowed cycle that touches a forbidden one", function()
    local txns = { { R "p", A("q", 1), A("s", 1), R("t", 1) },
      { A("p", 1), A("u", 1) }, { R("u", 1), R "q" }, { R("s", 1), A("t", 1) } }
    assert.equal("G1c", anomalies("snapshot-isolation", txns))
    assert.equal("G1c G2-item", anomalies("serializable", txns))
  end)

  it("finds a lost append at every level, but only by a final read", function()
    for _, level in ipairs(levels.DESCENDING) do
      local result = checked(level, { { A("x", 1) }, { A("x", 2) },
        { A("x", 3), outcome = "info" }, { R("x", 2), process = "final" },
        { R("x", 2), process = "final-2" } })
      assert.equal("lost-append", result.anomalies[1])
      assert.matches("T1 appended 1 .* in all: 1%.", result.counterexample.text)
    end
    local result = checked("serializable", { { A("x", 1) }, { R "x" } })
    assert.same({ true, 1 }, { result.valid, result.missing })
  end)

  it("takes no other process for a final reader", function()
    assert.is_true(checked("serializable", { { A("x", 1) },
      { R "x", process = "finalizer" } }).valid)
  end)

  local function final(step, outcome)
    return { step, process = "final", outcome = outcome }
  end

  local SESSION = "strong-session-serializable"
  local ONE, TWO = { A("x", 1) }, { A("x", 2) }
  for _, row in ipairs {
    { "a torn append that an earlier read had whole", "read-uncommitted",
      "torn-appends", { { A("x", 1), A("x", 2) }, { R("x", 1, 2) },
        { R("x", 2) } } },
    { "a read of the transaction's own later append", "read-uncommitted",
      "internal", { { R("x", 1), A("x", 1) } } },
    { "no order from reads that disagree", "read-uncommitted", "",
      { { A("x", 1), A("y", 1) }, { A("x", 2), A("y", 2) },
        { R("x", 1, 2), R("y", 2, 1) }, { R("y", 1, 2) } } },
    { "no loss of an append after the final read", "serializable", "",
      { final(R "x"), ONE } },
    { "a loss before a final read that fails", "serializable", "lost-append",
      { ONE, final(R "x"), final(R "x", "fail") } },
    { "a loss before a final reader's append", "serializable", "lost-append",
      { ONE, final(R "x"), final(A("x", 2)) } },
    { "the cycle of a lost update", "serializable", "lost-update G2-item",
      { { R "x", A("x", 1) }, { R "x", A("x", 2) } } },
    { "no order in a process after an unknown outcome", SESSION, "",
      { { A("x", 1), process = 2, outcome = "info" }, TWO, { R("x", 2, 1) } } },
    { "the order in a process before an unknown outcome", SESSION, "G0-process",
      { ONE, { A("x", 2), process = 1, outcome = "info" }, { R("x", 2, 1) } } },
  } do
    it("finds " .. row[1], function()
      assert.equal(row[3], anomalies(row[2], row[4]))
    end)
  end

  it("refuses NaN as an element", function()
    assert.matches("expected a step", select(2,
      collect.of(history_of { { A("x", 0 / 0) } })))
  end)

  it("shows only the steps of a long transaction that matter", function()
    local long = { R "x", A("y", 1) }
    for i = 1, 1000 do
      table.insert(long, 1, A(i, 1))
      table.insert(long, A("y", i + 1))
    end
    local result = checked("serializable", { long, { R "y", A("x", 2) } })
    assert.matches('%): read key "x": %[%]; append 1 to key "y"; .* append 19'
      .. ' to key "y"; … 1982 other steps\n', result.counterexample.text)
  end)

  it("takes one table as the result of several reads", function()
    local read = R("x", 1)
    assert.is_true(checked("serializable", { { A("x", 1) }, { read, read } })
      .valid)
  end)

  it("has no verdict without a read or a committed append", function()
    for _, txns in ipairs { {}, { { A("x", 1) } },
      { { A("x", 1), outcome = "fail" }, { R "x" } } } do
      assert.equal("untested", checked("serializable", txns).reason)
      assert.equal("untested", checked(nil, txns).reason)
    end
  end)

  it("has few edges if many readers miss many appends", function()
    local txns = {}
    for i = 1, 500 do
      txns[#txns + 1] = { R "x" }
      txns[#txns + 1] = { A("x", i) }
    end
    assert.is_true(checked("serializable", txns).valid)
    for i = 1, 500 do
      txns[#txns + 1] = { R "x", A("x", -i) }
    end
    local all = assert(collect.of(history_of(txns)))
    local deps = dependencies.of(all, reads.examine(all, levels.SERIAL),
      levels.find "strict-serializable")
    assert.is_true(deps.graph.size < 6 * #txns, deps.graph.size)
  end)

  it("shortens the text of a cycle through 20,000 transactions #slow",
  function()
    local txns, count = {}, 20000
    for i = 1, count do
      txns[i] = { A(i, 1), R(i % count + 1, 1) }
    end
    local result = checked("read-committed", txns)
    assert.equal(count, #result.counterexample.operations)
    assert.is_true(#result.counterexample.text < 5000)
  end)

  it("raises mistakes at the caller's line", function()
    for text, fn in pairs {
      ['did you mean "read%-committed"'] = function()
        checked("READ COMMITTED", {})
      end,
      ["operation 2: .* only once"] = function()
        checked("serializable", { { A("x", 1) }, { A("x", 1) } })
      end,
      ["expected a history, got nothing"] = function()
        check.transactions(nil)
      end,
      ["use raft.check.transactions"] = function()
        history_of {}:check { model = "list-append" }
      end,
    } do
      assert.matches("^[^\n]*anomalies_spec.lua:%d+: .*" .. text,
        select(2, pcall(fn)))
    end
  end)
end)
