-- SPDX-License-Identifier: MIT
--
-- evidence.lua - notes what a run knows beyond its history: which operations
-- were commands, and why they failed. With these facts, checker/evidence.lua
-- decides whether the run has tested anything.

local check_evidence = require "raft.internal.checker.evidence"
local doubts = require "raft.internal.checker.doubts"
local printable = require "raft.internal.support.printable"
local vacuous_checks = require "raft.internal.harness.scenario.vacuous_checks"
local traits = require "raft.internal.harness.workload.traits"
local verdict_history = require "raft.internal.harness.scenario.verdict.history"

local evidence = {}

local KINDS_MAX = 100 -- distinct errors that are counted
local TEXT_MAX = 200 -- bytes of an error that are quoted

--- Notes a command that has succeeded. Its answer may still be "sold out".
---@param errors table as for evidence.count_error
function evidence.note_answer(errors)
  errors.has_answer = true
  errors.last_refusal = errors.last_refusal or "an answer without an error"
end

--- Counts a failed command. Errors that differ only in numbers count as one,
--- except for HTTP statuses. The latest error also becomes errors.last_refusal
--- or errors.last_outage.
---@param errors table the errors so far; initially empty
---@param message string
---@param code string
---@param is_refusal boolean? the service works, and has declined the command
function evidence.count_error(errors, message, code, is_refusal)
  local text = tostring(message):sub(1, TEXT_MAX):gsub("%s+", " ")
  text = ("%s (%s)"):format(text:gsub(" $", ""), tostring(code))
  errors[is_refusal and "last_refusal" or "last_outage"] = text
  local kind = code == "http" and text or text:gsub("%d+", "0")
  if not errors[kind] and #errors < KINDS_MAX then
    errors[kind] = { text = text, count = 0 }
    errors[#errors + 1] = errors[kind]
  end
  if errors[kind] then
    errors[kind].count = errors[kind].count + 1
  end
end

--- Returns a clause that quotes the commonest error, or an empty string.
---@param errors table see evidence.count_error
---@return string
function evidence.commonest(errors)
  local best
  for _, row in ipairs(errors) do
    best = best and best.count >= row.count and best or row
  end
  return best and ("; the commonest error, %d times: %s"):format(best.count,
    printable.line(best.text)) or ""
end

---@class SentOperation the calls that were made for an operation of the history
---@field may_write boolean? one was a command, and none such as "get"
---@field is_answered boolean? the service has accepted or refused the latest

---@class CallEvidence
---@field sent table<table, SentOperation> by operation
---@field current table<Process|"none", table> each process's latest operation

---@return CallEvidence
function evidence.new()
  return { sent = {}, current = {} }
end

--- Notes a call for the operation that the running process has invoked.
---@param cluster Cluster
---@param is_command boolean
---@param value any the command or query
---@return SentOperation? sent nil: the history does not record this call
function evidence.note_call(cluster, is_command, value)
  local calls, operations = cluster.evidence, cluster.recorded.operations
  local process = cluster.processes.active or "none"
  local operation = operations[#operations]
  if operation and not (operation.outcome or calls.sent[operation]) then
    calls.current[process], calls.sent[operation] = operation, {}
  end
  operation = calls.current[process]
  if not operation or operation.outcome then
    return nil
  end
  local word = type(value) == "table" and rawget(value, 1)
  if is_command and check_evidence.ROLES[word] ~= "read" then
    calls.sent[operation].may_write = true
  end
  return calls.sent[operation]
end

--- Wraps a fault method of the cluster, so that its calls are counted.
---@param name string
---@param method function
---@return function
function evidence.counted(name, method)
  return function (cluster, ...)
    cluster.counts[name] = (cluster.counts[name] or 0) + 1
    return method(cluster, ...)
  end
end

-- Simulated faults may keep every write of one seed from succeeding. That run
-- has still tested the invariants, unless the machine refused all commands.
local function may_be_unlucky(cluster, options, result)
  local commands, kind = result.commands or 0, cluster.handle.kind
  return options.nemesis ~= nil and (kind == "simulator" or kind == "program")
    and (commands == 0 or result.commands_failed < commands)
end

-- Returns a view of the operations of one part of workload.all.
local function part_of(history, name)
  local head, operations = name .. ".", {}
  for _, operation in history:each() do
    if operation.f:sub(1, #head) == head then
      table.insert(operations, operation)
    end
  end
  return setmetatable({ operations = operations }, getmetatable(history))
end

-- What one part has tested says nothing about another.
local function doubt_of_parts(cluster, options, parts, facts)
  for _, part in ipairs(parts) do
    function facts.judges_answers()
      return vacuous_checks.judges_answers(cluster, options, part)
    end
    local workload = traits.of(part.workload)
    facts.model = workload.model
    facts.has_transactions = workload.has_transactions
    local part_calls = check_evidence.of_run(part_of(cluster.recorded,
      part.name), facts)
    if part_calls then
      return { proved = part_calls.proved, name = part_calls.name,
        text = part.name .. ": " .. part_calls.text }
    end
  end
end

-- A service that has lost a key may refuse to read it, and no model sees that.
local function doubt_of_refusals(history, sent)
  for _, operation in history:each() do
    local call = sent[operation]
    if operation.outcome == "fail" and call and call.is_answered
       and not call.may_write then
      return { proved = 2, name = "refused_read",
        text = ("no model checks a refused %s (%s); if that means nil, use the"
          .. " option refusals"):format(operation.f,
          printable.line(tostring(operation.reason))) }
    end
  end
end

local function doubt_of_history(cluster, options, result)
  if options.workload.read_effects and not result.unknown then
    return nil -- exactly_once has seen effects, even if its calls use GET
  end
  local workload = traits.of(options.workload)
  local facts = { model = workload.model, is_built_in = workload.is_generated,
    has_transactions = workload.has_transactions, sent = cluster.evidence.sent,
    judges_answers = function()
      return vacuous_checks.judges_answers(cluster, options)
    end,
    commonest = evidence.commonest(cluster.errors),
    accepts = function(name) return doubts.is_accepted(options, name) end,
    may_be_unlucky = may_be_unlucky(cluster, options, result) }
  local doubt = check_evidence.of_run(cluster.recorded, facts)
  if workload.parts and not (doubt and doubt.is_final) then
    doubt = doubt_of_parts(cluster, options, workload.parts, facts)
  end
  if not doubt and workload.records_refusals then
    doubt = doubt_of_refusals(cluster.recorded, facts.sent)
  end
  return doubt
end

-- Says what a workload that has no model and no judge has not proved.
local function doubt_of_load(errors)
  if errors[1] and not errors.has_answer then
    return { proved = 0, name = "no_write",
      text = "no command succeeded" .. evidence.commonest(errors) }
  end
end

--- Says what the workload of a run has not proved.
---@param run EndedRun
---@return Doubt?
function evidence.examine(run)
  local cluster, options, result = assert(run.cluster), run.options, run.result
  local doubt
  if not options.workload or result.interrupted then
    return nil
  elseif not verdict_history.is_checked(options.workload) then
    doubt = doubt_of_load(cluster.errors)
  elseif result.history then
    doubt = doubt_of_history(cluster, options, result)
  end
  if doubt and options.schedule and not doubt.is_final then
    return nil -- shrinking removes all that it can
  elseif doubt and result.unknown and doubt.proved > 0 then
    return nil -- the check of the history has the better explanation
  end
  return doubt
end

return evidence
