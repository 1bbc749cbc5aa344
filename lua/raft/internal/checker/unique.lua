-- SPDX-License-Identifier: MIT
--
-- unique.lua - decides registers to which no value is written twice.
--
-- Each read then names its write. Such a history is linearizable if its
-- operations, as transactions of one step, are strictly serializable. That
-- check copes with many clients, and keeps the order of a process across keys.

local run_limits = require "raft.internal.support.user_code.limits"
local transactions = require "raft.internal.checker.transactions"

local unique = {}

local VERBS = { read = "r", write = "w" }
local OPERATION_BYTES = 4096 -- roughly, for the Lua tables of the check
local JUDGED_STEPS = 4000000 -- fit into the instructions of a judge

-- Returns the transactions in the order of their calls. Returns nil if a value
-- is written twice, or if an operation is neither a read nor a write.
local function convert(part, initial)
  local txns, by_position, is_written = {}, {}, {}
  for moment, event in ipairs(part:list(1, (part:events(1)))) do
    if event > 0 then
      local entry = part:entry(event)
      local verb = VERBS[entry.action]
      local version = entry.component .. " " .. entry.first
      if not verb
         or verb == "w" and (is_written[version] or entry.first == initial) then
        return nil
      end
      is_written[version] = is_written[version] or verb == "w"
      local steps = { { verb, entry.component, entry.first } }
      by_position[event] = { process = entry.chain or -event, input = steps,
        output = steps, call = moment, position = event, version = version }
      table.insert(txns, by_position[event])
    else
      by_position[-event].outcome, by_position[-event].finish = "ok", moment
    end
  end
  return txns
end

local function check(txns, setting)
  ---@type table as much of a History as the check reads
  local h = { model = "rw-register", initial = setting.initial,
    count = function () return #txns end,
    operation = function (_, number) return txns[number] end }
  local states = setting.limits.states
  if run_limits.are_active() then
    states = math.min(states, JUDGED_STEPS)
  end
  return run_limits.uncounted(function ()
    return assert(transactions.check(h, "strict-serializable",
      { states = states, clock = setting.limits.clock }))
  end)
end

-- Returns the positions of an anomaly's transactions and of the writes that
-- they have read. If these alone have an order, returns all positions.
local function conflict_of(txns, example, setting)
  local is_named, is_used, few, positions, all = {}, {}, {}, {}, {}
  for _, list in ipairs { example.transactions, example.others } do
    for _, txn in ipairs(list) do
      is_named[txn.number], is_used[txns[txn.number].version] = true, true
    end
  end
  for at, txn in ipairs(txns) do
    all[at] = txn.position
    if is_named[at] or txn.input[1][1] == "w" and is_used[txn.version] then
      table.insert(few, txn)
      table.insert(positions, txn.position)
    end
  end
  return check(few, setting).verdict == "not" and positions or all
end

--- Returns whether a part is small enough for this check.
---@param part Part
---@param setting table
---@return boolean
function unique.fits(part, setting)
  return part:events(1) / 2 <= math.min(transactions.JUDGED_MAX,
    setting.limits.bytes / OPERATION_BYTES)
end

--- Decides one key, or all keys together.
---@param part Part
---@param setting table see solve in checker/search.lua
---@return "linearizable"|"not"|nil verdict nil: the part is of another kind, or
--- a limit was reached
---@return integer[]? positions of the operations that have no order
function unique.decide(part, setting)
  local txns = unique.fits(part, setting) and run_limits.uncounted(function ()
    return convert(part, setting.initial)
  end)
  if not txns then
    return nil
  end
  local result = check(txns, setting)
  if result.counterexample then
    return "not", conflict_of(txns, result.counterexample.examples[1], setting)
  elseif result.valid or result.reason == "untested" then
    return "linearizable"
  end
end

return unique
