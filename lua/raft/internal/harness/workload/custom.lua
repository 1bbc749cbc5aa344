-- SPDX-License-Identifier: MIT
--
-- custom.lua - turns the options of workload.custom into a definition like
-- those of kinds.lua, so that the same clients run both.

local check = require "raft.check"
local check_evidence = require "raft.internal.checker.evidence"
local check_parts = require "raft.internal.checker.parts"
local checkers = require "raft.internal.checker.checkers"
local elle = require "raft.internal.checker.history.elle"
local kinds = require "raft.internal.harness.workload.kinds"
local messages = require "raft.internal.support.messages"
local options = require "raft.internal.support.options"
local ordered = require "raft.ordered"
local user_line = require "raft.internal.support.user_code.user_line"

local custom = {}

--- The options besides those of every workload; see CustomWorkloadOptions.
custom.SCHEMA = {
  calls_per_key = { "whole", min = 1 },
  final = { "string" },
  independent = { "boolean" },
  initial = { "any" },
  judge = { "function" },
  machine = { "string", default = "raft.kv" },
  model = { "any" },
  name = { "string", default = "custom" },
  operations = { "table", required = true },
  refusals = { "table", default = {} },
  results = { "table", default = {} },
}

local WHERE = "workload.custom"
local CALL = { command = { "any" }, query = { "any" }, value = { "any" },
  http = { "table" } }
local NO_PLACE = 1000000 -- an error level at which Lua adds no file and line

-- ---- options ---------------------------------------------------------------

-- Returns the built-in workload of a model for transactions.
local function transactions_of(model)
  if checkers.find(model) == checkers.transactions then
    return kinds[model:gsub("-", "_")]
  end
end

local function operations_problem(o)
  local known = check.known(o.model)
  for f, generate in pairs(o.operations) do
    if type(f) ~= "string" or type(generate) ~= "function" then
      return ("expected functions by name, got %s under %s"):format(
        messages.describe(generate), messages.describe(f))
    elseif known and not known.words[f] then
      return check_parts.unknown_word(known, f)
    end
  end
  if next(o.operations) == nil then
    return "expected functions by name, got none"
  end
end

local function problem_of(o)
  local problem = operations_problem(o)
  if problem then
    return "option operations: " .. problem
  elseif kinds[o.name] or not o.name:find "^[%a_]+$" then
    return "option name: expected letters and underscores that name no built-in"
      .. " workload, got " .. messages.describe(o.name)
  elseif o.final and not o.operations[o.final] then
    return "option final: expected the name of an operation, got "
      .. messages.describe(o.final)
  elseif o.initial ~= nil and (o.promises or o.model == nil) then
    return "option initial: expected a model and no promises beside it"
  elseif o.initial ~= nil and transactions_of(o.model) == kinds.list_append then
    return "option initial: the lists of list-append always begin empty"
  elseif transactions_of(o.model) then
    return nil
  elseif o.model ~= nil then
    local _, message = check.is_model(o.model, o.initial)
    return message and "option model: " .. message:gsub("^model: ", "")
  elseif not o.judge then
    return "expected the option model or judge, got neither"
  end
end

-- Checks an option that has a value for some of the operations.
local function check_by_operation(o, name, value_type, level)
  local schema = {}
  for f in pairs(o.operations) do
    schema[f] = { value_type }
  end
  options.check(WHERE .. " " .. name, o[name], schema, level + 1)
end

-- ---- the user's functions --------------------------------------------------

-- Makes a request, with the results of client:try. A status 4xx is a refusal,
-- with a code such as "404".
local function try_http(cluster, http, timeout_us)
  local given = { timeout = ("%.0fus"):format(timeout_us) }
  for name, value in pairs(http[5] or {}) do
    given[name] = value
  end
  local status, body, code = cluster:http(http[1], http[2], http[3], http[4],
    given)
  if not status then
    return nil, body, code
  elseif status < 300 then
    return true, body
  end
  return nil, ("HTTP status %d"):format(status), ("%d"):format(status),
    { refused = status >= 400 and status < 500 }
end

-- Calls the user's function for an operation, and checks what it returns.
local function operation_of(o, f, key, run, draw)
  local generate = o.operations[f]
  local where = user_line.function_place(generate) .. "operation " .. f
  local call = options.check(where, generate(key, run:unique(), draw), CALL,
    NO_PLACE)
  if call.http then
    if call.command ~= nil or call.query ~= nil then
      error(where .. ": expected no command or query beside http", 0)
    end
    local is_read = check_evidence.HTTP_READS[call.http[2]]
    call[is_read and "query" or "command"] = call.http
    run.has_http = true
  end
  if (call.command == nil) == (call.query == nil) then
    error(where .. ": expected it to return either { command = … } or"
      .. " { query = … }", 0)
  elseif transactions_of(o.model) then
    if not elle.is_steps(call.value) then
      error(where .. ': expected a value with steps, such as { { "r", key } }',
        0)
    end
    key = nil -- the steps name the keys
  end
  if call.command ~= nil and f ~= o.final
     and check_evidence.ROLES[f] ~= "read" then
    run.may_write[f] = true
  end
  return { f = f, key = key, value = call.value, command = call.command,
    query = call.query, http = call.http }
end

-- Without the option 'final', each operation that only reads is a final read.
-- A user's function may count its writes, so a known write is not made again.
local function final_reads(o, run, draw)
  local list = {}
  for _, f in ipairs(o.final and { o.final } or ordered.keys(o.operations)) do
    for _, key in ipairs(run.keys) do
      local call = not run.may_write[f] and operation_of(o, f, key, run, draw)
      if not run.may_write[f] then
        table.insert(list, call)
      end
    end
  end
  return list
end

-- A user's judge may fail with nil, which Workload:judge calls inconclusive.
local function judge_with(judge)
  return function (record)
    local ok, message, detail = checkers.read_verdict(record, judge(record))
    if ok then
      return true, nil, detail
    elseif ok == nil and type(detail) == "table"
           and detail.verdict == "unknown" then
      return nil, tostring(message), detail
    end
    return false, tostring(message or user_line.function_place(judge)
      .. "judge: expected true, or nil and a message, got " .. tostring(ok)),
      detail
  end
end

local function result_itself(result)
  return result
end

-- ---- the definition --------------------------------------------------------

--- Makes the definition of a workload. Raises an error for invalid options.
---@param o table the options, which fit custom.SCHEMA
---@param level integer as for options.check
---@return table kind see kinds.lua
function custom.kind(o, level)
  local problem = problem_of(o)
  if problem then
    error(WHERE .. ": " .. problem, level + 2)
  end
  check_by_operation(o, "results", "function", level + 1)
  check_by_operation(o, "refusals", "string", level + 1)
  if o.model == "queue" and o.operations.dequeue then
    o.final = o.final or "dequeue"
  end
  local kind = { is_custom = true, machine = o.machine, model = o.model,
    judge = o.judge and judge_with(o.judge), independent = o.independent,
    per_key = o.calls_per_key or math.huge, refusals = o.refusals,
    drains = o.model == "queue" and o.final == "dequeue", try_http = try_http,
    words = ordered.keys(o.operations), operations = {}, mix = {}, seen = {} }
  local like, see = transactions_of(o.model), result_itself
  if like then
    kind.has_transactions, see = true, like.seen.txn
  elseif o.independent == nil then
    kind.independent = not (o.judge or o.promises or next(o.results))
  end
  for _, f in ipairs(kind.words) do
    kind.mix[f], kind.seen[f] = 1, o.results[f] or see
    kind.operations[f] = function (draw, run)
      return operation_of(o, f, run:fresh_key(draw, o, true), run, draw)
    end
  end
  function kind.final(run, draw)
    return final_reads(o, run, draw)
  end
  return kind
end

return custom
