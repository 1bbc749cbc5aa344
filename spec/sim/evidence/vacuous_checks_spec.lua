-- SPDX-License-Identifier: MIT
--
-- The rows of the table of saboteurs in which the test itself has a mistake,
-- and correct tests that resemble them.

local ordered = require "raft.ordered"
local raft = require "raft"
local saboteur = require "spec.sim.evidence.saboteur"

local nemesis, workload = raft.nemesis, raft.workload

local function write(key, n)
  return { value = n, command = { "set", "k" .. key, n } }
end

local function read(key)
  return { query = { "get", "k" .. key } }
end

local function custom(given)
  given.operations = given.operations or { write = write, read = read }
  return workload.custom(given)
end

local function by_hand(given)
  local inner = custom { model = "register" }
  function given.client(_, cluster, process)
    inner:client(cluster, process)
  end
  return given
end

local function model(step)
  return { init = function() return 0 end, step = step }
end

local function yes()
  return true
end

local function checked(history)
  return history:check { model = "register" }
end

local function each(f, holds)
  return function(history)
    for _, op in history:each() do
      if op.f == f and op.outcome == "ok" and not holds(op) then
        return nil, "wrong"
      end
    end
    return true
  end
end

local function only_writes(holds)
  return custom { operations = { write = write }, results = { write = yes },
    judge = each("write", holds) }
end

local function fault(act)
  return nemesis.custom { name = "own", act = act, every = "300ms" }
end

local function at_one(name, lasts)
  return nemesis[name] { target = 1, every = "300ms", lasts = lasts or "50ms" }
end

local function run(row, flaw, accept)
  local program, close = saboteur.new("raft.kv", flaw)
  local result = raft.scenario { program = program, duration = "1s",
    workload = row.workload or workload.register {}, nemesis = row.nemesis,
    sim_options = { settle_us = "2s" }, accept = accept,
  }:run()
  close()
  return result
end

local LATE = nemesis.kill { every = "1h" }

local SLIPS = {
  ["a fault after the end"] = { "idle_fault", nemesis = LATE },
  ["a late part of a sequence"] = { "idle_fault",
    nemesis = nemesis.sequence { at_one "pause", nemesis.limit(1, LATE) } },
  ["a mix that never acts"] = { "idle_fault",
    nemesis = nemesis.everything { every = "1h" } },
  ["a drawn part that cannot act"] = { "idle_fault", nemesis = nemesis.mix {
    at_one "pause", nemesis.during("1h", "2h", LATE), every = "50ms" } },
  ["a late call of a schedule"] = { "idle_fault",
    nemesis = nemesis.schedule { { at = "1h", "kill", 1 } } },
  ["an act that returns an error"] = { "failed_act",
    nemesis = fault(function() return nil, "no such file" end) },
  ["a judge that returns a word"] = { "judge_result", workload = workload.all {
    custom { judge = function(h) return checked(h).verdict end } } },
  ["a judge that only agrees"] = { "blind_judge",
    workload = by_hand { judge = yes } },
  ["a judge with a wrong name"] = { "blind_judge",
    workload = workload.all { custom { judge = each("get", error) } } },
  ["a judge with a wrong field"] = { "blind_judge", workload = custom {
    judge = each("read", function(op) return op.value ~= -1 end) } },
  ["a model that accepts all"] = { "blind_model",
    workload = custom { model = model(yes) } },
  ["a write without a value"] = { "no_value", workload = custom {
    model = "register", operations = { read = read, write = function(key, n)
      return { command = write(key, n).command }
    end } } },
  ["a workload without a check"] = { "no_check", workload = by_hand {} },
  ["writes whose answers nobody reads"] = { "no_read",
    workload = only_writes(function(op) return op.end_time end) },
}

local CORRECT = {
  ["a part that mix has not drawn"] = { nemesis = nemesis.mix {
    at_one "pause", LATE, weights = { 100000, 1 }, every = "600ms" } },
  ["all faults"] = { nemesis = nemesis.everything { every = "300ms" } },
  ["three faults at one target"] = { nemesis = nemesis.all { at_one "pause",
    at_one "kill", at_one "crash" } },
  ["a fault that always holds the target"] = { nemesis = nemesis.all {
    nemesis.pause { target = 1, every = "1ms", lasts = "70ms" },
    at_one "kill" } },
  ["a schedule that heals late"] = { nemesis = nemesis.schedule {
    { at = "500ms", "kill", 1 }, { at = "1h", "restart", 1 } } },
  ["an act that fails at times"] = { nemesis = fault(function(cluster)
    return #nemesis.bands(cluster) > 1, "busy"
  end) },
  ["a judge that returns a check"] = { workload = custom { judge = checked } },
  ["a judge of the answers of commands"] = {
    workload = only_writes(function(op) return op.output end) },
  ["a judge of outcomes"] = { workload = custom { judge = function(h)
    return h:operation(h:count()).outcome == "ok"
  end } },
  ["a judge that walks through the fields"] = { workload = custom {
    judge = each("read", function(op)
      for field, value in pairs(op) do
        if field == "output" and value < 0 then
          return false
        end
      end
      return true
    end) } },
  ["a model that knows one answer"] = { workload = custom {
    results = { write = function() return "stored" end },
    model = model(function(state, input, output)
      return input.f == "write" or not output or output.value ~= "stored", state
    end) } },
  ["a weak model"] = { workload = custom {
    model = model(function(state, input, output)
      return input.f == "write" or not output or (output.value or 1) > 0, state
    end) } },
}

describe("a test's own slips", function()
  for name, row in ordered.pairs(SLIPS) do
    it(name .. " is the doubt " .. row[1], function()
      local flaw = row.nemesis and "forgets at a restart" or "stores nothing"
      local result = run(row, flaw)
      assert.is_false(result.ok)
      assert.matches(row[1], result.unknown)
      assert.is_true(run(row, flaw, { row[1] }).ok)
    end)
  end

  for name, row in ordered.pairs(CORRECT) do
    it("do not include " .. name, function()
      local result = run(row, "has no flaw")
      assert.is_true(result.ok, tostring(result))
    end)
  end

  it("do not include a program without a workload", function()
    local result = raft.scenario { duration = "1s",
      program = function() end }:run()
    assert.is_true(result.ok, tostring(result))
  end)

  it("include those of a nemesis inside 'run'", function()
    for name, one in pairs { failed_act = fault(function() return false end),
                             idle_fault = nemesis.kill { every = "2s" } } do
      assert.matches(name, raft.scenario {
        run = function(cluster) one:run(cluster, cluster:now() + 900000) end,
      }:run().unknown)
    end
  end)

  it("do not hide a fault whose target another one always holds", function()
    local row = CORRECT["a fault that always holds the target"]
    assert.is_table(run(row, "forgets at a restart").violation)
  end)
end)

describe("a user's judge", function()
  it("fails the run by returning a failed check", function()
    for _, tested in ipairs { custom { judge = checked },
        by_hand { judge = function(_, h) return checked(h) end } } do
      assert.matches("a failed check",
        run({ workload = tested }, "stores nothing").violation.text)
    end
  end)

  it("is called once if it may be blind, after 'converge'", function()
    local times = {}
    assert.is_true(run({ workload = custom { converge = "20s",
      judge = function(h)
        table.insert(times, h:operation(h:count()).call_time)
        return true
      end } }, "has no flaw", { "blind_judge" }).ok)
    assert.equal(1, #times)
    assert.is_true(times[1] > 20e6)
  end)
end)

describe("a lasting fault in nemesis.all", function()
  local function seconds(lasts)
    local result = run({ nemesis = nemesis.all {
      nemesis.all { at_one("pause", lasts) } } }, "has no flaw")
    assert.is_true(result.ok, tostring(result))
    return result.now / 1e6
  end

  it("ends with the workload", function()
    assert.is_true(seconds "1h" < 30)
    assert.is_true(seconds "30s" < 30)
  end)
end)
