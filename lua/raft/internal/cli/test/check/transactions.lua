-- SPDX-License-Identifier: MIT
--
-- transactions.lua - luaraft check for the models of transactions.

local levels = require "raft.internal.checker.transactions.levels"
local tables = require "raft.internal.support.tables"
local transactions = require "raft.internal.checker.transactions"

local cli_transactions = {}

--- Returns whether the check has no use for the moments of invocations.
---@param args table
---@return boolean
function cli_transactions.ignores_time(args)
  local level = levels.find(args.isolation)
  return level ~= nil and level.order ~= "realtime" and not args.promises
end

--- Returns a message if the options for transactions are wrong.
---@param args table
---@return string?
function cli_transactions.conflict(args)
  local model = transactions.model_of(args.model)
  local level, message = levels.find(args.isolation)
  if args.isolation and not level then
    return "--isolation: " .. message
  elseif args.isolation and args.model and not model then
    return "--isolation: expected --model list-append beside it, got "
      .. args.model
  elseif args.initial and (model or args.isolation)
     and model ~= "rw-register" then
    return "--initial: the lists of list-append always begin empty; for"
      .. " registers, give --model rw-register"
  end
end

---@param checked Checked
function cli_transactions.weigh(checked)
  local result = checked.result
  if result.valid and result.missing > 0 then
    return ("acknowledged %s that the last read of their key lacks: %d."
      .. " This level allows stale reads, but they may be lost"):format(
      result.model == "rw-register" and "writes" or "appends",
      result.missing)
  end
end

---@param checked Checked
function cli_transactions.json(checked)
  return tables.update({ ms = checked.ms }, checked.result)
end

---@param checked Checked
function cli_transactions.text(checked)
  local result = checked.result
  local summary = transactions.summary(result)
  local figures = ("(%s, %d transactions, %.1f ms)"):format(result.model,
    checked.history:count(), checked.ms)
  local text = ("%s %s\n"):format(summary, figures)
  if result.verdict == "unknown" then
    text = ("inconclusive %s\n  %s\n"):format(figures, summary)
  end
  if result.reason == "no_level" then
    text = text
      .. "  name the level that the service claims: --isolation LEVEL\n"
  end
  return text, result.counterexample and result.counterexample.text
end

return cli_transactions
