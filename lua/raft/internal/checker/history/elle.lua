-- SPDX-License-Identifier: MIT
--
-- elle.lua - writes a history of transactions in the EDN form that the checker
-- Elle reads (github.com/jepsen-io/elle):
--
--   {:index 0, :process 1, :type :invoke, :f :txn,
--    :value [[:append 3 7] [:r 4 nil]], :time 1000}
--
-- It differs from other histories: steps begin with keywords, processes are
-- numbers, and a transaction that failed or has no known outcome repeats its
-- steps, from which Elle learns which appends must not or may be seen. A
-- process with a name, such as "final", keeps it in the field :process-name.

local edn = require "raft.internal.checker.history.edn"

local elle = {}

local STEPS = { append = true, r = true, w = true }

--- Returns whether a value is the list of a transaction's steps.
---@param value any
---@return boolean
function elle.is_steps(value)
  for _, step in ipairs(type(value) == "table" and value or {}) do
    if type(step) ~= "table" or not STEPS[step[1]] then
      return false
    end
  end
  return type(value) == "table" and value[1] ~= nil
end

--- Returns whether all operations of a history are transactions.
---@param history History
---@return boolean
function elle.accepts(history)
  for _, operation in ipairs(history.operations) do
    if operation.f ~= "txn" or not elle.is_steps(operation.input)
       or operation.outcome == "ok" and not elle.is_steps(operation.output) then
      return false
    end
  end
  return history.operations[1] ~= nil
end

local function steps_text(steps)
  local parts = {}
  for i, step in ipairs(steps) do
    parts[i] = ("[:%s %s %s]"):format(step[1], edn.write(step[2]),
      edn.write(step[3]))
  end
  return "[" .. table.concat(parts, " ") .. "]"
end

-- Gives each process with a name, such as "final", an unused number.
local function numbers_of(operations)
  local numbers, highest = {}, -1
  for _, operation in ipairs(operations) do
    highest = math.max(highest, tonumber(operation.process) or -1)
  end
  for _, operation in ipairs(operations) do
    local process = operation.process
    if type(process) ~= "number" and not numbers[process] then
      highest = highest + 1
      numbers[process] = highest
    end
  end
  return numbers
end

--- Returns the function that formats an event of a history.
---@param history History
---@return fun(event: table, place: integer): string
function elle.writer(history)
  local numbers = numbers_of(history.operations)
  return function(event, place)
    local name = ""
    if numbers[event.process] then
      name = ", :process-name " .. edn.write(event.process)
    end
    return ("{:index %d, :process %.0f, :type :%s, :f :txn, :value %s%s%s%s}")
      :format(place - 1, numbers[event.process] or event.process, event.type,
        steps_text(event.value or history.operations[event.operation].input),
        event.time and (", :time %.0f"):format(event.time * 1000) or "",
        event.reason and ", :error " .. edn.write(event.reason) or "", name)
  end
end

return elle
