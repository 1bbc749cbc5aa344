-- SPDX-License-Identifier: MIT
--
-- The reports of a run that has lost writes say how many, and when.

local history = require "raft.history"
local picture = require "raft.internal.harness.scenario.result.picture"
local report = require "raft.report"
local summary = require "raft.internal.chaos.directory.summary"
local workload = require "raft.workload"

local SECOND = 1000000

-- Element N is added at N seconds. Elements 5 to 12 are lost.
local function failed_run()
  local h, kept = history.new(), {}
  local run = { nodes = 1, now = 60 * SECOND, records = {}, operations = {},
    calls = {}, faults = {} }
  for n = 1, 30 do
    local from, to = n * SECOND, n * SECOND + 1000
    h:ok(h:invoke(1, "add", 1, n, from), nil, to)
    run.calls[n] = { f = "add", is_write = true, outcome = "ok", from = from,
      to = to }
    if n < 5 or n > 12 then
      kept[#kept + 1] = n
    end
  end
  h:ok(h:invoke("final", "read", 1, nil, 59 * SECOND), kept, 60 * SECOND)
  for i, row in ipairs { { "pause", 1, 2 }, { "partition", 4, 6 },
      { "clock", 7, 8 }, { "kill", 18, 19 }, { "crash", 25, 26 } } do
    run.faults[i] = { name = row[1], targets = { 1 }, from = row[2] * SECOND,
      to = row[3] * SECOND }
  end
  local _, message, detail = workload.set {}:judge(h)
  run.violation = { name = "workload", text = message, time = run.now }
  picture.mark(run, detail.counterexample)
  return run, { violation = run.violation, detail = detail }
end

describe("a run that has lost writes", function ()
  it("counts them", function ()
    assert.equal("set: 8 of 30 acknowledged writes are lost",
      failed_run().violation.text)
  end)

  it("names the first and the last, with the faults of their time", function ()
    local run, result = failed_run()
    assert.matches([[
Look first at 12.001 s: page.html#t=12.001s&w=1s
  faults during the first lost write, at 5.000 s, and the next:
    partition 1, 4.000 s to 6.000 s
    clock 1, 7.000 s to 8.000 s
  faults during the last lost write, at 12.000 s, and the next:
    kill 1, 18.000 s to 19.000 s
  the last]], summary.text(run, result, ""), 1, true)
    assert.matches("The first: add 5 (key 1, process 1, at 5.000 s) was"
      .. ' acknowledged, but is missing at read (key 1, process "final", at'
      .. " 59.000 s).", summary.text(run, result, ""), 1, true)
  end)

  it("marks a write's own call, among others that end with it", function ()
    local run = { operations = { { from = 5, to = 90 }, { from = 11, to = 80 },
      { from = 14, to = 99 } } }
    picture.mark(run, { operations = { { call_time = 10, end_time = 100 } } })
    assert.same({ from = 11, to = 80, marked = true }, run.operations[2])
  end)

  it("draws each write as kept or lost", function ()
    local _, page = report.html((failed_run()))
    local chart = page:match "Acknowledged writes over time.-</svg>"
    local function marks(class)
      return select(2, chart:match(class .. '" d="(.-)"'):gsub("M", ""))
    end
    assert.same({ 22, 8 }, { marks "marks write", marks "marks fail" })
  end)
end)
