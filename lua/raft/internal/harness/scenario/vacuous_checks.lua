-- SPDX-License-Identifier: MIT
--
-- vacuous_checks.lua - finds mistakes in a user's workload that let any subject
-- pass.
--
-- To see whether a judge or a model can fail at all, it gets a forged history.

local check = require "raft.check"
local check_evidence = require "raft.internal.checker.evidence"
local doubts = require "raft.internal.checker.doubts"
local history = require "raft.history"
local limits = require "raft.internal.support.user_code.limits"
local processes = require "raft.internal.harness.scenario.processes"
local traits = require "raft.internal.harness.workload.traits"

local vacuous_checks = {}

local FORGED_MAX = 12 -- pairs of answers; each costs a check of the history
local OUTCOMES = { { "ok", "ok" }, { "ok", "fail" }, { "fail", "fail" },
  { "info", "info" } }

-- The fields of operations and events that depend on the subject.
local OBSERVED = { output = true, value = true, reason = true, member = true,
  finish = true, end_time = true, time = true }
local ANSWERS = { output = true, value = true }

-- Calls user code with the limits of a judge. Returns nil after an error.
local function attempt(fn, ...)
  local alone = processes.new(nil, { limits = limits.LIMITS.judge })
  local answer
  alone:spawn("", function(...) answer = fn(...) end, ...)
  alone:run()
  return answer
end

-- Returns pairs of wrong answers. A check may know only a few answers, such as
-- "granted", so the first real ones are also given to the wrong operations.
local function forged_answers(record)
  local list = { { 2 ^ 40, -1 }, {}, { true, false }, { 0, "" },
    { "forged", { -1, -1 } } }
  local is_listed = {}
  for _, op in record:each() do
    local answer = op.output
    if answer and #list < FORGED_MAX and not is_listed[tostring(answer)] then
      is_listed[tostring(answer)] = true
      table.insert(list, { answer, answer })
    end
  end
  return list
end

-- Returns whether a judge passes a copy of the history, without reading any of
-- the 'hidden' fields. Its first such read ends the call. The judge may hold a
-- reference to the history, so the lists are exchanged in place.
---@param forgery { hidden: table?, outcomes: string[]?, answers: table? }
local function passes(judge, record, forgery)
  local hidden, has_looked = forgery.hidden or {}, false
  local trap = { __index = function(copy, field)
    local is_event = rawget(copy, "type") ~= nil -- only events have a value
    if hidden[field] and (is_event or field ~= "value") then
      has_looked = true
      error "the judge has looked"
    end
  end }
  local function forge(original, number, outcome, answer)
    local copy, turn = {}, number % 2 + 1
    for field, value in pairs(original) do
      if not hidden[field] then
        copy[field] = value
      end
    end
    if forgery.outcomes and copy[outcome] ~= "invoke" then
      copy[outcome] = forgery.outcomes[turn]
    elseif forgery.answers and copy[outcome] == "ok" then
      copy[answer] = forgery.answers[turn]
    end
    return setmetatable(copy, trap)
  end
  local operations, events = record.operations, record.list
  record.operations, record.list = {}, {}
  for i, op in ipairs(operations) do
    record.operations[i] = forge(op, i, "outcome", "output")
  end
  for i, event in ipairs(events) do
    record.list[i] = forge(event, event.operation, "type", "value")
  end
  local ok = attempt(judge, record)
  record.operations, record.list = operations, events
  return ok and not has_looked
end

-- No trap notices 'pairs' or an encoder, so the judge also gets wrong answers.
local function ignores(judge, record, hidden)
  if not passes(judge, record, { hidden = hidden }) then
    return false
  end
  for _, answers in ipairs(forged_answers(record)) do
    if not passes(judge, record, { answers = answers }) then
      return false
    end
  end
  return true
end

-- Nearly every judge selects operations by their outcome. That counts as a
-- check only if other outcomes change its verdict.
local function is_blind(judge, record)
  for _, outcomes in ipairs(OUTCOMES) do
    if not passes(judge, record, { hidden = OBSERVED, outcomes = outcomes })
    then
      return false
    end
  end
  return ignores(judge, record, OBSERVED)
end

-- Each operation succeeds twice. The repetition fails a model that needs no
-- answers, such as that of a mutex.
local function accepts_anything(model, record)
  for _, answers in ipairs(forged_answers(record)) do
    local forged = history.new { model = model, initial = record.initial }
    for _, op in record:each() do
      forged:ok(forged:invoke(1, op.f, op.key, op.input), answers[1])
      forged:ok(forged:invoke(1, op.f, op.key, op.input), answers[2])
    end
    if not forged:check { counterexample = false }.linearizable then
      return false
    end
  end
  return true
end

-- Names a write if no write has a value. A user's own check may need none, as
-- for an increment, but then some read returns something.
local function write_without_value(model, record)
  local name, is_needed = nil, check.known(model) ~= nil
  for _, op in record:each() do
    local role = check_evidence.ROLES[op.f]
    if role == "write" and op.input == nil then
      name = op.f
    elseif role == "write" or op.output and not check.known(model) then
      return nil
    elseif role then
      is_needed = true
    end
  end
  return is_needed and name
end

-- Returns the history, the model and the judge of a user's workload.
local function checks_of(cluster, workload, part)
  local record, checks = cluster.recorded, traits.of(workload).user_checks
  if checks then
    return part and workload.part_of(record, part) or record,
      checks.model, checks.judge
  end
end

--- Returns whether a workload's own judge is known to read the answers.
---@param cluster Cluster
---@param options table the options of the scenario
---@param part table? of workload.all
---@return boolean
function vacuous_checks.judges_answers(cluster, options, part)
  local record, _, judge = checks_of(cluster, (part or options).workload, part)
  if not judge or doubts.is_accepted(options, "blind_judge") then
    return false
  end
  return not ignores(judge, record, ANSWERS)
end

local function examine(findings, cluster, options, part)
  local workload = (part or options).workload
  local record, model, judge = checks_of(cluster, workload, part)
  if not record then
    return
  end
  local function raise(name, text)
    table.insert(findings, { name = name, key = part and part.name,
      text = (part and part.name .. ": " or "") .. text })
  end
  local function may_forge(name)
    return record:count() > 0 and not doubts.is_accepted(options, name)
  end
  if not (model or judge) then
    local may_check = workload.finish or options.check or options.observer
      or options.settled or next(options.invariants or {})
      or next(options.expect or {})
    if record:count() > 0 or not may_check then
      raise("no_check", "the workload has no model and no judge, so nothing"
        .. " checks its answers")
    end
    return
  end
  local write = write_without_value(model, record)
  if write then
    raise("no_value", ("no %s has a value in the history, so a subject that"
      .. " stores nothing passes"):format(write))
  end
  if judge and may_forge "blind_judge" and is_blind(judge, record) then
    raise("blind_judge", "the judge has looked at the result of no operation")
  end
  local is_own = type(model) == "table" or model and model:find "%.lua$"
  if is_own and may_forge "blind_model"
     and attempt(accepts_anything, model, record) then
    raise("blind_model", "the model accepts any answer, even a forged one")
  end
end

--- Returns the doubts about the workload of a run that has passed.
---@param cluster Cluster
---@param options table the options of the scenario
---@return Doubt[]
function vacuous_checks.examine(cluster, options)
  local findings, parts = {}, traits.of(options.workload).parts
  if cluster.recorded.odd_verdict then
    findings[1] = { name = "judge_result", is_certain = true,
      text = cluster.recorded.odd_verdict }
  end
  if not parts then
    examine(findings, cluster, options)
  end
  for _, part in ipairs(parts or {}) do
    examine(findings, cluster, options, part)
  end
  return findings
end

return vacuous_checks
