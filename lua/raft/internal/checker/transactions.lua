-- SPDX-License-Identifier: MIT
--
-- transactions.lua - decides whether transactions on lists or on registers have
-- kept an isolation level.
--
-- Each element is appended only once, so a read of a list shows who wrote
-- before whom, and the time is linear. A read of a register shows one write, so
-- from snapshot isolation on, schedule.lua searches for the order.

local collect = require "raft.internal.checker.transactions.collect"
local cycles = require "raft.internal.checker.transactions.cycles"
local dependencies = require "raft.internal.checker.transactions.dependencies"
local explain = require "raft.internal.checker.transactions.explain"
local levels = require "raft.internal.checker.transactions.levels"
local reads = require "raft.internal.checker.transactions.reads"
local registers = require "raft.internal.checker.transactions.registers"
local schedule = require "raft.internal.checker.transactions.schedule"
local ties = require "raft.internal.checker.ties"

local transactions = { model_of = collect.model_of }

--- A judge runs under the limits of user code (support/user_code), which the
--- check of more transactions could exceed. That would fail the run.
transactions.JUDGED_MAX = 150000

---@class TransactionsResult
---@field valid boolean? whether the level was kept, or nil if that is unknown
---@field verdict "valid"|"not"|"unknown" the verdict as a word. "not" means
--- that the level was broken.
---@field reason "no_level"|"untested"|"orders"|"states"|"time"|"memory"|nil
--- why the check is inconclusive
---@field model "list-append"|"rw-register" what the keys hold
---@field isolation string? the level that was asked for
---@field strongest string? if no level was asked for: the strongest that held,
--- if any did
---@field anomalies string[] names, gravest first. If no level was asked for:
--- those of the weakest level that did not hold
---@field missing integer writes that the last read of their key lacks,
--- although they had been acknowledged before it began
---@field counterexample TransactionsCounterexample? the transactions that show
--- an anomaly
---@field warning string? the orders of the file and of its times disagree, or
--- one is inconclusive
---@field orders_disagree true? only one of those orders fails
---@field identity string? not public. It comes from judge: what a smaller run
--- must show as well

---@class TransactionsCounterexample
---@field examples AnomalyExample[] the gravest anomaly that is no cycle, and
--- the gravest cycle
---@field operations table[] the transactions that show the anomaly
---@field text string explains the anomaly

local function counterexample_of(history, examples)
  local operations = {}
  for i, txn in ipairs(examples[1].transactions) do
    operations[i] = history:operation(txn.number)
  end
  for _, txn in ipairs(examples[1].others or {}) do
    table.insert(operations, history:operation(txn.number))
  end
  if examples[1].name == "lost-append" or examples[1].name == "lost-write" then
    operations[2] = nil -- reports show the time of the append, not of the end
  end
  return { examples = examples, operations = operations,
    text = explain.text(examples) }
end

-- Unless a key with a committed append is read, no result could be wrong.
local function has_tested(orders)
  for _, order in pairs(orders) do
    for _, txn in pairs(order.key.writer) do
      if txn.is_committed and order.reads > 0 then
        return true
      end
    end
  end
  return false
end

-- A file without times may hold one session after another, which misleads the
-- search. The order within each session guides it, and a schedule that keeps
-- that order also proves the weaker level. This try gets half of the time.
local function holds_in_sessions(all, orders, level, limits)
  if level.order or not all.txns[1] or all.history:operation(1).call_time then
    return false
  end
  local forced, limit = schedule.find(all, orders,
    { name = level.name, rank = level.rank, order = "process" },
    { states = limits.states, bytes = limits.bytes,
      clock = limits.clock and (os.clock() + limits.clock) / 2 })
  return not (forced or limit)
end

-- Returns the forbidden cycles, and the limit that ended the search for them.
-- Without 'limits' there is no search: another anomaly decides the verdict.
local function find_cycles(all, orders, level, limits)
  if not (limits and all.has_registers and level.rank >= levels.SNAPSHOT) then
    return cycles.find(dependencies.of(all, orders, level), level)
  elseif holds_in_sessions(all, orders, level, limits) then
    return {}
  end
  local forced, limit = schedule.find(all, orders, level, limits)
  if not forced then
    return {}, limit
  end
  local list = cycles.find(dependencies.of(all, orders, level, forced), level)
  assert(list[1], "the forced choices close a cycle")
  return list
end

local function check_level(all, level, limits)
  local model = all.has_registers and registers or reads
  local orders, findings = model.examine(all, level.rank)
  local names, examples = {}, {}
  for _, anomaly in ipairs(levels.ANOMALIES) do
    local name = anomaly.name
    if findings[name] and level.rank >= anomaly.rank then
      names[#names + 1] = name
      examples[1] = examples[1] or explain.finding(all, name, findings[name])
    end
  end
  local list, limit = find_cycles(all, orders, level, not names[1] and limits)
  for i, outcome in ipairs(list) do
    names[#names + 1] = outcome.name
    if i == 1 then
      table.insert(examples, explain.cycle(all, outcome.name, outcome.cycle))
    end
  end
  local result = { isolation = level.name, anomalies = names,
    missing = model.count_missing(orders) }
  if names[1] then
    result.verdict, result.valid = "not", false
    result.counterexample = counterexample_of(all.history, examples)
  elseif limit then
    result.verdict, result.reason = "unknown", limit
  elseif has_tested(orders) then
    result.verdict, result.valid = "valid", true
  else
    result.verdict, result.reason = "unknown", "untested"
  end
  return result
end

local function find_strongest(all, limits)
  local result = { verdict = "unknown", reason = "no_level", anomalies = {} }
  for _, name in ipairs(levels.DESCENDING) do
    local outcome = check_level(all, levels.find(name), limits)
    result.missing = outcome.missing
    if outcome.verdict == "unknown" then
      result.reason = outcome.reason
      break
    elseif outcome.valid then
      result.strongest = name
      break
    end
    result.anomalies, result.counterexample =
      outcome.anomalies, outcome.counterexample
  end
  return result
end

--- Checks a history.
---@param history History
---@param isolation string? a level; nil: finds the strongest that held
---@param limits ScheduleLimits? of the search that registers need
---@return TransactionsResult?
---@return string? message
---@return table? operation the one that does not fit the model
function transactions.check(history, isolation, limits)
  local level, message = levels.find(isolation)
  if isolation ~= nil and not level then
    return nil, "isolation: " .. message
  end
  local all, problem, operation = collect.of(history)
  if not all then
    return nil, problem, operation
  end
  limits = limits or {}
  local result = level and check_level(all, level, limits)
    or find_strongest(all, limits)
  result.model = all.has_registers and "rw-register" or "list-append"
  return result
end

--- Like check, but in each order that the times of a file allow.
---@param history History
---@param o table isolation, states, bytes, and time in microseconds
---@return TransactionsResult?, string?, table?
function transactions.try(history, o)
  local limits = { states = o.states, bytes = o.bytes,
    clock = o.time and os.clock() + o.time / 1e6 }
  return ties.decide(history, function (ordered)
    return transactions.check(ordered, o.isolation, limits)
  end)
end

--- Returns whether a final read lacks an acknowledged append.
---@param history History
---@return boolean
function transactions.has_lost(history)
  local all = history:count() <= transactions.JUDGED_MAX and collect.of(history)
  if not all then
    return false -- the judge says why
  end
  local model = all.has_registers and registers or reads
  local _, findings = model.examine(all, levels.UNCOMMITTED)
  return (findings["lost-append"] or findings["lost-write"]) ~= nil
end

--- The judge of a workload, for the level history.isolation.
---@param history History
---@param states integer? the limit of the search that registers need
---@return boolean? ok nil: no verdict
---@return string? message
---@return table? detail a TransactionsResult, if there was a check
function transactions.judge(history, states)
  if history:count() > transactions.JUDGED_MAX then
    return nil, ("a run judges at most %d transactions: give its history to"
      .. " luaraft check"):format(transactions.JUDGED_MAX),
      { verdict = "unknown" }
  end
  local result, message = transactions.check(history, history.isolation,
    { states = states })
  if not result then
    return false, message
  end
  message, result.identity = transactions.summary(result), result.anomalies[1]
  if result.reason == "no_level" then
    message = "the history was not judged, because the driver has no field"
      .. " 'isolation': " .. message
  elseif result.reason == "states" then
    message = "inconclusive: the search reached the workload's limit 'states'"
  end
  return result.valid, message, result
end

--- Says in a line what a result means.
---@param result TransactionsResult
---@return string
function transactions.summary(result)
  local anomalies = table.concat(result.anomalies, ", ")
  if result.valid then
    return result.isolation
  elseif result.valid == false then
    return ("not %s: %s"):format(result.isolation, anomalies)
  elseif result.reason == "untested" then
    return ("no key with a committed %s was read, so nothing was tested")
      :format(result.model == "rw-register" and "write" or "append")
  elseif result.reason == "orders" then
    return "the orders of the file and of its times disagree"
  elseif result.reason ~= "no_level" then
    return "the search for an order of the writes reached its limit, see"
      .. " --limit-" .. result.reason
  elseif not result.strongest then
    return "no level held: " .. anomalies
  elseif anomalies == "" then
    return "the strongest level that held is " .. result.strongest
  end
  return ("the strongest level that held is %s; the next one forbids %s")
    :format(result.strongest, anomalies)
end

return transactions
