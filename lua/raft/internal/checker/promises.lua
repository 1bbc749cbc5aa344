-- SPDX-License-Identifier: MIT
--
-- promises.lua - checks the history of a service that promises less than
-- linearizability. No check searches: the time is linear, but for sorting.
--
--   promises.check(history.operations, "set", { "no-lost-writes" }).verdict
--
-- Whatever a service promises, its reads must return only what was written.

local check_report = require "raft.check_report"
local losses = require "raft.internal.checker.promises.losses"
local messages = require "raft.internal.support.messages"
local objects = require "raft.internal.checker.promises.objects"
local replicas = require "raft.internal.checker.promises.replicas"
local sessions = require "raft.internal.checker.promises.sessions"

local promises = {}

---@class Finding the outcome of one check
---@field promise string?
---@field verdict "kept"|"broken"|"unknown" unknown: the history cannot show it
---@field text string one line, with the counts
---@field counts table<string, integer>
---@field explanation string? if it is broken: an example, in sentences
---@field operations table[]? the operations of that example
---@field is_complete boolean? of losses: no write lacks a final read,
--- other than that of a member which has not answered
---@field fates table[]? if writes are lost; see the class Run in trace.lua

local CHECKS = {
  ["no-lost-writes"] = losses.check,
  ["at-least-once"] = losses.check,
  ["monotonic-reads"] = sessions.monotonic_reads,
  ["read-your-writes"] = sessions.read_your_writes,
  ["replicas-agree"] = replicas.check,
}

--- The promises that the final reads decide.
promises.FINAL = { ["no-lost-writes"] = true, ["at-least-once"] = true,
  ["replicas-agree"] = true }

local USUAL = { "no-lost-writes", "monotonic-reads", "read-your-writes",
  "replicas-agree" }

-- The name of each model's write, and the promises that it can make.
local MODELS = {
  set = { write = "add", promises = USUAL },
  append = { write = "append", promises = USUAL },
  register = { write = "write", promises = USUAL },
  counter = { write = "add", promises = USUAL },
  queue = { write = "enqueue", promises = { "at-least-once" } },
}

--- Says why a model cannot be checked for a list of promises.
---@param model any
---@param names table
---@return string? message nil: it can
function promises.problem(model, names)
  if not MODELS[model] then
    return "expected a set, append, register, counter or queue, got "
      .. (type(model) == "string" and model or "another model")
  end
  local known = objects.set_of(MODELS[model].promises)
  for i = 1, math.max(messages.length(names), 1) do
    if type(names[i]) ~= "string" or not known[objects.id(names[i])] then
      return ("expected a list of promises that a %s can make (%s), got %s")
        :format(model, table.concat(MODELS[model].promises, ", "),
          messages.describe(names[i]))
    end
  end
end

-- ---- what every history must fulfil ----------------------------------------

local function is_list(value)
  return value == nil or type(value) == "table"
    and (value[1] ~= nil or next(value) == nil)
end

-- Returns whether an operation fits the model, and what is expected of it.
local function fits(operation, model)
  local f, input, write = operation.f, operation.input, MODELS[model].write
  local read = model == "queue" and "dequeue" or "read"
  if f == write and model == "counter" then
    return type(input) == "number" and input >= 0, "a number, 0 or more"
  elseif f == write then
    return input ~= nil, "a value"
  elseif f ~= read and not (f == "drain" and model == "queue") then
    return false, write .. " or " .. read
  elseif operation.outcome ~= "ok" then
    -- A drain with an unknown outcome may have taken any number of elements.
    return f ~= "drain" or operation.outcome == "fail", "an answer"
  elseif model == "counter" then
    return type(operation.output) == "number", "a number as answer"
  elseif model == "register" or f == "dequeue" then
    return true
  end
  return is_list(operation.output), "a list as answer"
end

-- Says why a history cannot be checked, or returns nil.
local function misfit(operations, list, model)
  for _, operation in ipairs(operations) do
    local ok, expected = fits(operation, model)
    if not ok then
      return ("%s: expected %s"):format(objects.named(operation), expected)
    end
  end
  if model ~= "register" then
    return nil
  end
  for _, object in ipairs(list) do
    local is_used = {}
    for _, write in ipairs(object.writes) do
      if is_used[objects.id(write.input)] then
        return objects.named(write) .. ": expected each value to be written"
          .. " once, because a read must show which write it has seen"
      end
      is_used[objects.id(write.input)] = true
    end
  end
end

-- Returns a read of something that no write explains, and that value.
local function invention(object, model)
  local calls, sum = {}, 0
  for _, write in ipairs(object.writes) do
    calls[objects.id(write.input)] = calls[objects.id(write.input)]
      or write.call
    sum = sum + (model == "counter" and write.input or 0)
  end
  for _, read in ipairs(object.reads) do
    if model == "counter" then
      if read.output < 0 or read.output > sum then
        return read, read.output
      end
    else
      for _, value in ipairs(model == "register" and { read.output }
                             or objects.elements(read)) do
        if (calls[objects.id(value)] or math.huge) > read.finish then
          return read, value
        end
      end
    end
  end
end

local function findings_of(list, model, names)
  for _, object in ipairs(list) do
    local read, value = invention(object, model)
    if read then
      return { { promise = "no-invented-values", verdict = "broken",
        text = "a read returned what nobody had written", counts = {},
        explanation = ("%s returned %s, which no write explains."):format(
          objects.named(read), objects.shown(value)), operations = { read } } }
    end
  end
  local findings = {}
  for i, name in ipairs(names) do
    findings[i] = CHECKS[name](list, model)
    findings[i].promise = name
  end
  return findings
end

-- ---- results ---------------------------------------------------------------

---@class PromisesResult
---@field verdict "kept"|"broken"|"unknown" the worst of the findings
---@field text string the line of the first finding with that verdict
---@field counts table<string, integer> the counts of that finding
---@field identity string what a smaller run must show as well
---@field promises { promise: string, verdict: string, text: string,
---  counts: table, explanation: string? }[] all findings, as plain data
---@field counterexample table? for reports, if a promise is broken

local RANKS = { kept = 1, unknown = 2, broken = 3 }

--- Combines findings into a result.
---@param findings Finding[]
---@return PromisesResult
function promises.result(findings)
  local worst, rows = findings[1], {}
  for i, found in ipairs(findings) do
    rows[i] = { promise = found.promise, verdict = found.verdict,
      text = found.text, counts = found.counts,
      explanation = found.explanation }
    if RANKS[found.verdict] > RANKS[worst.verdict] then
      worst = found
    end
  end
  return { verdict = worst.verdict, promises = rows, counts = worst.counts,
    text = ("%s: %s"):format(worst.promise, worst.text),
    identity = ("%s %s"):format(worst.promise, worst.verdict),
    counterexample = worst.explanation and { text = worst.explanation,
      operations = worst.operations, fates = worst.fates } }
end

--- Checks the operations of a history.
---@param operations table[]
---@param model string
---@param names string[] promises for which promises.problem finds no problem
---@param is_foreign boolean? it has no process "final", so the last successful
--- read of each key is the final one
---@return PromisesResult?
---@return string? message an operation does not fit the model
function promises.check(operations, model, names, is_foreign)
  local list = objects.of(operations)
  local message = misfit(operations, list, model)
  if message then
    return nil, message
  end
  if is_foreign then
    for _, object in ipairs(list) do
      object.finals = { object.reads[#object.reads] }
    end
  end
  return promises.result(findings_of(list, model, names))
end

--- Returns the findings in the detail that a workload's judge has returned.
---@param detail any
---@return table[]? rows nil: it is no PromisesResult
function promises.rows(detail)
  if type(detail) == "table" and RANKS[detail.verdict] then
    return detail.promises
  end
end

--- Returns an indented line for each promise, or "" if none was checked.
---@param detail any as for promises.rows
---@return string
function promises.text(detail)
  local lines = {}
  for i, row in ipairs(promises.rows(detail) or {}) do
    lines[i] = ("  %s%s: %s: %s\n"):format(
      row.workload and row.workload .. ": " or "", row.promise,
      check_report.verdict(row.verdict), row.text)
  end
  return table.concat(lines)
end

return promises
