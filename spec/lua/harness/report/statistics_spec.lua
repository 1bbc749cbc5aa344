-- SPDX-License-Identifier: MIT
--
-- Tests the statistics of calls, their charts, and the option 'expect'.

local charts = require "raft.internal.harness.report.charts"
local expectations = require "raft.internal.harness.scenario.result.expect"
local raft = require "raft"
local report = require "raft.report"
local result_calls = require "raft.internal.harness.scenario.result.calls"
local statistics = require "raft.internal.harness.trace.statistics"

local function write(from, to, outcome, message)
  return { f = "set", is_write = true, from = from, to = to,
    outcome = outcome or "ok", error = message }
end

describe("statistics", function()
  it("count outcomes, and rank the latency of successes", function()
    local calls = { write(0, 5000, "fail", "timeout: member 1"),
      write(0, 5000, "unknown", "timeout: member 22"),
      write(0, 9, "fail", "caf\233\n"), write(0, nil, "unknown") }
    for us = 1, 200 do
      calls[#calls + 1] = { f = "get", from = 0, to = us, outcome = "ok" }
    end
    local made = statistics.of(calls, {})
    assert.same({ 200, 2, 2 }, { made.ok, made.fail, made.unknown })
    assert.same({ ok = 0, fail = 2, unknown = 2 }, made.writes)
    assert.same({ median = 100, p95 = 190, p99 = 198, max = 200 },
      made.latency_us)
    assert.equal(40000, made.rate)
    assert.same({ { count = 2, text = "timeout: member 1" },
      { count = 1, text = "caf\\xE9 " } }, made.errors)
  end)

  it("count no outage while nobody writes", function()
    local made = statistics.of({ write(0, 10), write(5000, 5100, "fail"),
      write(5200, 5300), write(9000, 9010) }, {})
    assert.same({ 300, 5300 }, { made.outage_us, made.outage_end_us })
    assert.is_nil(made.recovery_us)
  end)

  it("leave out the pauses of a run", function()
    local calls = { write(0, 100), write(100, 200, "fail"),
      write(9e10, 9e10 + 300) }
    calls[3].pauses = 1
    local made = statistics.of(calls, { { from = 0, to = 1 } })
    assert.same({ 300, 300, 4000 },
      { made.outage_us, made.recovery_us, made.rate })
  end)

  it("add up the time between faults in which writes fail", function()
    local made = statistics.of({ write(0, 90), write(90, 1000) },
      { { from = 500, to = 900 }, { from = 100, to = 400 },
        { from = 150, to = 200 } })
    assert.same({ 910, 200, true },
      { made.outage_us, made.recovery_us, made.has_recovered })
  end)

  it("count a write as failed only if that is certain", function()
    for code, outcome in pairs { timeout = "unknown", not_leader = "fail" } do
      local call = write(0, nil, "unknown")
      result_calls.finish(call, 1, { false, "no", code, {} })
      assert.equal(outcome, call.outcome)
    end
  end)

  it("and charts stay small however many calls there are #once", function()
    local calls, faults = {}, {}
    for i = 1, 20000 do
      calls[i] = write(i * 50, i * 50 + 1000 + i % 700, i % 9 == 0 and "fail")
      calls[i].f, calls[i].error = "f" .. i, ("%x"):format(i)
      faults[i] = { name = "kill", targets = { 1 }, from = i * 50, to = i * 50 }
    end
    local made = statistics.of(calls, faults)
    assert.same({ 21, 101 }, { #made.operations, #made.errors })
    assert.is_true(#charts.figures(calls, faults) < 300000)
  end)
end)

describe("the section on clients", function()
  local function page_of(count, name)
    local calls = {}
    for i = 1, count do
      calls[i] = write((i - 1) * 1e5, i * 1e5, i > 10 and "fail", name)
      calls[i].f = name
    end
    return select(2, report.html { nodes = 1, records = {}, calls = calls,
      faults = { { name = name, targets = { 1 }, from = 1e6, to = 2e6 } } })
  end

  it("shades a fault where the calls fail", function()
    local page = page_of(20, "kill")
    assert.equal(3, select(2, page:gsub(
      '<rect class="shade" x="262" y="22" width="208"', "")))
    assert.matches('<path class="marks fail" d="M262 ', page, 1, true)
    assert.matches('<path class="marks write" d="M54 ', page, 1, true)
    assert.matches("50.0% of the writes answered", page, 1, true)
    assert.not_matches('id="calls"', page_of(19, "kill"), 1, true)
  end)

  it("takes a refusal for an answer, unlike expect.outage", function()
    local calls = {}
    for i = 1, 40 do
      calls[i] = write(i * 250000, i * 250000 + 2000, "fail")
      calls[i].is_refused = true
    end
    assert.matches("100.0% of the writes answered, 40 with a refusal, longest"
      .. " time without an answer 2.0 ms.", select(2,
      report.html { nodes = 1, records = {}, calls = calls }), 1, true)
    assert.equal(9752000, statistics.of(calls, {}).outage_us)
  end)

  it("charts the time before and after a pause side by side", function()
    local calls = { write(0, 1e6), write(9e10, 9e10 + 1e6, "fail") }
    calls[2].pauses, calls[2].is_refused = 1, true
    local figures = charts.figures(calls, {})
    for _, part in ipairs { '<path class="pause" d="M262 ', ">90000.00 s<",
      '<path class="marks refused" d="M262 ',
      'data-periods="[[0,1000000],[90000000000,90001000000]]"' } do
      assert.matches(part, figures, 1, true)
    end
  end)

  it("shows names and errors as text", function()
    local section = page_of(20, "<img>%1$data"):match 'id="calls".-</section>'
    assert.not_matches("<img", section, 1, true)
    assert.matches("&lt;img&gt;%1$data", section, 1, true)
  end)
end)

describe("the option expect", function()
  local function run(expect, nemesis)
    return raft.scenario { duration = "4s", concurrency = 2, expect = expect,
      workload = raft.workload.register { timeout = "300ms" },
      nemesis = nemesis }:run()
  end
  local blackout = raft.nemesis.crash_all { every = "1s", lasts = "600ms" }

  it("passes a run that meets it, and does not change the run", function()
    local result = run({ acknowledged = "10%", rate = 1, outage = "3s",
      recovery = "2s", latency = { max = "300ms" } }, blackout)
    assert.is_true(result.ok, tostring(result))
    assert.equal(run(nil, blackout).trace_hash, result.trace_hash)
    assert.equal(result.history:count() - 3, -- without the final reads
      result.statistics.ok + result.statistics.fail + result.statistics.unknown)
  end)

  it("names all that a run has missed", function()
    local result = run({ acknowledged = "100%", rate = 500, outage = "600ms",
      recovery = "10ms", latency = { median = "1ms", max = "1s" } }, blackout)
    assert.equal("expectation", result.violation.name)
    assert.equal("acknowledged; rate; latency median; outage; recovery",
      (result.violation.text:gsub(": expected [^;]*", "")))
    assert.equal(result.statistics.recovery_end_us, result.violation.time)
  end)

  it("gives no verdict without a measurement", function()
    local result = run { recovery = "1s" }
    assert.is_false(result.ok)
    assert.matches("could not be measured: recovery", result.unknown)
  end)

  it("does not take the end of the run for a recovery", function()
    local missed, unmeasured = expectations.check(
      expectations.read({ recovery = "1s" }, 1),
      statistics.of({ write(0, 300, "fail") }, { { from = 100, to = 200 } }))
    assert.is_nil(missed)
    assert.matches("no write succeeded after", unmeasured)
  end)

  it("finds the faults of a scenario's own code in the trace", function()
    local result = run({ recovery = "900ms" }, { run = function(_, cluster)
      cluster:sleep "500ms"
      cluster:partition({ 1 }, { 2 }, { 3 })
      cluster:sleep "1700ms"
      cluster:heal()
    end })
    assert.is_true(result.ok, tostring(result))
    assert.is_true(result.statistics.outage_us > 1000000)
  end)

  it("knows the unnamed faults of a schedule beside named ones", function()
    local result = run({ recovery = "900ms" }, raft.nemesis.schedule {
      { name = "pause", { at = "1ms", "pause", 3 },
        { at = "2ms", "resume", 3 } },
      { at = "500ms", "partition", { 1 }, { 2 }, { 3 } },
      { at = "2200ms", "heal" } })
    assert.is_true(result.ok, tostring(result))
    assert.is_true(result.statistics.outage_us > 1000000)
  end)

  it("is checked before the run", function()
    for text, expect in pairs {
      ['"90%", got the number 90'] = { acknowledged = 90 },
      ['"101%"'] = { acknowledged = "101%" },
      ['did you mean "recovery"'] = { recovry = "1s" },
      ['latency: unknown option "p50"'] = { latency = { p50 = "1s" } } } do
      assert.matches(text, select(2, pcall(run, expect)), 1, true)
    end
  end)
end)
