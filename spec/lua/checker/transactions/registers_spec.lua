-- SPDX-License-Identifier: MIT
--
-- Tests the anomalies, limits and messages of transactions on registers.

local check = require "raft.check"
local command_line = require "spec.support.command_line"
local history = require "raft.history"
local raft = require "raft"
local report_anomalies = require "raft.internal.harness.report.anomalies"
local toy_registers = require "spec.lua.checker.transactions.toy_registers"

local FIXTURES = "spec/fixture/registers/"

local function W(key, value)
  return { "w", key, value }
end

local function R(key, value)
  return { "r", key, value }
end

-- Each transaction ends before the next begins.
local function history_of(txns)
  local h = history.new()
  for i, txn in ipairs(txns) do
    local steps = { txn[1], txn[2], txn[3] }
    local number = h:invoke(txn.process or i, "txn", nil, steps)
    if txn.outcome then
      h[txn.outcome](h, number)
    else
      h:ok(number, steps)
    end
  end
  return h
end

local function checked(level, txns)
  return (check.transactions(history_of(txns), { isolation = level }))
end

local function expect(h, code, text, ...)
  local path = os.tmpname()
  assert(h:write(path, "edn"))
  local got, out, err = command_line.run { "check", path, "--isolation",
    "serializable", ... }
  os.remove(path)
  assert.matches(text, out .. err, 1, true)
  assert.equal(code, got)
end

describe("transactions on registers", function()
  it("have the known verdicts", function()
    for line in io.lines(FIXTURES .. "verdicts.csv") do
      local name, level, valid = line:match "^(.-),(.-),(.-),"
      assert.equal(valid == "true", check.transactions(
        assert(history.read(FIXTURES .. name)), { isolation = level }).valid,
        line)
    end
  end)

  it("have names for their anomalies", function()
    for name, txns in pairs {
      ["unwritten-element"] = { { R(1, 7) } },
      internal = { { W(1, 1), R(1) } },
      G1a = { { W(1, 1), outcome = "fail" }, { R(1, 1) } },
      G1b = { { W(1, 1), W(1, 2) }, { R(1, 1) } },
      G1c = { { W(1, 1), R(2, 1) }, { W(2, 1), R(1, 1) } },
      ["lost-update"] = { { R(1), W(1, 1) }, { R(1), W(1, 2) } },
      ["fuzzy-read"] = { { W(1, 1) }, { R(1), R(1, 1) } },
      ["G2-item"] = { { R(1), W(2, 1) }, { R(2), W(1, 1) } },
      ["lost-write"] = { { W(1, 1) }, { R(1, 1), W(1, 2) },
        { R(1, 1), process = "final" } },
    } do
      assert.equal(name, checked("serializable", txns).anomalies[1])
    end
  end)

  it("always show the same of several final reads", function()
    local txns = { { W(1, 1) } }
    for i = 1, 30 do
      txns[i + 1] = { R(1), process = "final-" .. i }
    end
    assert.matches("The final read T2 shows",
      checked("read-uncommitted", txns).counterexample.text)
  end)

  it("explain an inferred order, also on the page", function()
    local found = checked("strict-serializable", { { W("<i>", 1) },
      { W("<i>", 2) }, { R("<i>", 1) } }).counterexample
    assert.matches([[
  In key "<i>", T1's 1 is older than T2's 2, because T1 comes before T2.

  T1 (process 1, committed): write 1 to key "<i>"]], found.text, 1, true)
    assert.equal(3, #found.operations)
    local html = report_anomalies.section { anomalies = found.examples }
    assert.matches('T1 comes before T2.</li>.*"txn"><b>T1</b>', html)
    assert.is_nil(html:find "<i>")
  end)

  it("are drawn above the calls of a service", function()
    local workload = raft.workload.rw_register {}
    function workload.judge()
      return false, "wrong", checked("serializable", { { R(1, 7) } })
    end
    local _, page = raft.scenario { duration = "100ms", workload = workload }
      :run():page()
    assert.matches('class="box anomaly".*id="told"', page)
  end)

  it("show who has read a transaction with an unknown outcome", function()
    assert.matches("T1 committed, because T3 read a value of it.*\n  T3 %(",
      checked("snapshot-isolation", { { W(1, 1), W(2, 1), outcome = "info" },
        { R(1), W(2, 2) }, { R(1, 1) }, { R(1, 1), R(2, 2) } })
        .counterexample.text)
  end)

  it("are unknown at a limit", function()
    local h = toy_registers.run { level = "serializable", seed = 1,
      count = 2000 }
    expect(h, 0, ": serializable (rw-register, 2000 transactions")
    expect(h, 3, "its limit, see --limit-states", "--limit-states", "5")
    expect(h, 3, "its limit, see --limit-time", "--limit-time", "1us")
    expect(h, 3, "its limit, see --limit-memory", "--limit-memory", "1MiB")
    for reason, limit in pairs { states = 5, time = "1us" } do
      local result = check.transactions(h, { isolation = "serializable",
        [reason] = limit })
      assert.same({ "unknown", reason }, { result.verdict, result.reason })
    end
  end)

  it("are refused with both lines of a repeated value", function()
    expect(history_of { { W(2, 5) }, { W(1, 5) }, { W(1, 5) } }, 2,
      ":5: expected each value to be written to a key only once, also in a"
      .. ' retry, got ["w",1,5] again, after line 3')
  end)

  it("begin with the initial value", function()
    local h = history_of { { W(1, 5) }, { R(1, 0) } }
    expect(h, 1, "give --model rw-register --initial 0")
    expect(h, 0, "acknowledged writes that the last read of their key lacks: 1",
      "--model", "rw-register", "--initial", "0")
    expect(h, 2, "expected no write of the initial value", "--model",
      "rw_register", "--initial", "5")
  end)

  it("have a model that history:check does not take", function()
    assert.matches("rw%-register is for transactions",
      select(2, check.model "rw-register"))
    assert.matches('did you mean "rw%-register"',
      select(2, check.model "rwregister"))
  end)
end)
