-- SPDX-License-Identifier: MIT
--
-- collect.lua - validates the transactions of a history, and finds the one
-- that wrote each element of a list, or each value of a register.

local NIL = require("raft.core").null
local json = require "raft.internal.support.json"

---@class Transaction
---@field id integer the number of its operation, and its node in the graph
---@field process integer|string
---@field outcome "ok"|"fail"|"info" only the reads of an "ok" count
---@field steps table[] { "append", key, element } and { "r", key, list }, or
--- { "w", key, value } and { "r", key, value }
---@field call integer the position of its invocation among the events
---@field finish integer? that of its completion
---@field is_committed boolean it is "ok", or an element of it has been read
---@field seen_by integer? if it is not "ok": the id of a reader of its value

---@class ListKey a list, or a register, whose values count as its elements
---@field name number|string
---@field appends any[] all elements, also those of failed transactions
---@field writer table<any, Transaction> by element
---@field last_reader Transaction?
---@field previous table<any, any> the element that the same transaction
--- appended before this one
---@field is_intermediate table<any, boolean> it appended another after this one

local collect = {}

local SHOWN = 60 -- bytes of a wrong step that a message quotes

local EXPECTED = {
  append = { step = '["append", KEY, ELEMENT] or ["r", KEY, LIST]',
    once = "element to be appended" },
  w = { step = '["w", KEY, VALUE] or ["r", KEY, VALUE] of numbers or strings',
    once = "value to be written" },
}

local IS_SCALAR = { string = true, number = true }
local VERBS = { ["list-append"] = "append", ["rw-register"] = "w" }

local function is_scalar(value)
  return IS_SCALAR[type(value)] == true and value == value
end

local function is_list(value)
  return type(value) == "table" and value ~= NIL
    and (value[1] ~= nil or next(value) == nil)
end

-- 'verb' is "append" for lists, and "w" for registers.
local function is_step(step, verb)
  if type(step) ~= "table" or not is_scalar(step[2]) then
    return false
  end
  local value = step[3]
  if step[1] == verb then
    return is_scalar(value)
  elseif step[1] ~= "r" then
    return false
  elseif value == nil or value == NIL then
    return true
  elseif verb == "w" then
    return is_scalar(value)
  elseif not is_list(value) then
    return false
  end
  for i = 1, #value do
    if not is_scalar(value[i]) then
      return false
    end
  end
  return true
end

local function shown(value)
  return json.abbreviate(value, SHOWN)
end

local function place_of(operation)
  if operation.line then
    return ("line %d"):format(operation.line)
  end
  return ("operation %d"):format(operation.number)
end

-- Returns a message if a transaction does not fit.
local function add(history, keys, named, txn, verb, initial)
  if not is_list(txn.steps) then
    return "expected a transaction, which is a list of steps, got "
      .. shown(txn.steps)
  end
  for _, step in ipairs(txn.steps) do
    if not is_step(step, verb) then
      return ("expected a step %s, got %s"):format(EXPECTED[verb].step,
        shown(step))
    end
    local key, element = named[step[2]], step[3]
    if not key then
      key = { name = step[2], appends = {}, writer = {}, previous = {},
        is_intermediate = {} }
      named[key.name], keys[#keys + 1] = key, key
    end
    if step[1] == verb then
      if key.writer[element] then
        return ("expected each %s to a key only once, also in a retry, got %s"
          .. " again, after %s"):format(EXPECTED[verb].once, shown(step),
          place_of(history:operation(key.writer[element].id)))
      elseif verb == "w" and element == initial then
        return "expected no write of the initial value, got " .. shown(step)
      end
      local last = key.appends[#key.appends]
      if key.writer[last] == txn then
        key.previous[element], key.is_intermediate[last] = last, true
      end
      key.appends[#key.appends + 1], key.writer[element] = element, txn
    else
      key.last_reader = txn
    end
  end
end

-- Returns a message if a completion lacks a step of its invocation. Some
-- recorders learn the steps only as they run, so it may have further ones.
local function missing_step(named, txn, invoked, verb)
  for _, step in ipairs(is_list(invoked) and invoked or {}) do
    local key, by = type(step) == "table" and named[step[2]], nil
    if key and step[1] == "r" then
      by = key.last_reader
    elseif key then
      by = key.writer[step[3]]
    end
    if by ~= txn and is_step(step, verb) then
      return ("expected the completion to repeat the step %s of its"
        .. " invocation, got %s"):format(shown(step), shown(txn.steps))
    end
  end
end

local function steps_of(operation)
  if operation.outcome == "ok" then
    return operation.output
  end
  return operation.input or operation.listed
end

-- Returns, by key, the values that were read although nobody wrote them.
local function unwritten_of(all)
  local unwritten = {}
  for _, txn in ipairs(all.txns) do
    for _, step in ipairs(txn.outcome == "ok" and txn.steps or {}) do
      local key = all.named[step[2]]
      for _, value in ipairs(is_list(step[3]) and step[3] or { step[3] }) do
        if not key.writer[value] and value ~= all.history.initial then
          unwritten[key.name] = unwritten[key.name] or {}
          unwritten[key.name][value] = true
        end
      end
    end
  end
  return unwritten
end

-- A completion that is not "ok" may hold anything, such as the values of a
-- later retry. So its steps count only if a read has no other explanation.
-- Returns such steps by the id of their transaction.
local function needed_steps(all, listed, verb)
  if not next(listed) then
    return {}
  end
  local unwritten, needed = unwritten_of(all), {}
  for id, steps in pairs(listed) do
    for _, step in ipairs(is_list(steps) and steps or {}) do
      local values = is_step(step, verb) and unwritten[step[2]]
      if values and step[1] == verb and values[step[3]] then
        needed[id] = steps
      end
    end
  end
  return needed
end

-- The first step that fits only one model decides.
local function guess_verb(history)
  for id = 1, history:count() do
    local steps = steps_of(history:operation(id))
    for _, step in ipairs(is_list(steps) and steps or {}) do
      if is_list(step) and EXPECTED[step[1]] then
        return step[1]
      elseif is_step(step, "w") ~= is_step(step, "append") then
        return is_step(step, "w") and "w" or "append"
      end
    end
  end
  return "append"
end

---@param model any a model, whose name may have underscores
---@return string? name nil: it is no model of transactions
function collect.model_of(model)
  local name = tostring(model):gsub("_", "-")
  return VERBS[name] and name
end

---@class Collected
---@field history History
---@field has_registers boolean
---@field txns Transaction[] by id
---@field keys ListKey[]
---@field named table<any, ListKey>

--- Reads the transactions of a history.
---@param history History
---@param needed table<integer, table>? the result of needed_steps
---@return Collected?
---@return string? message
---@return table? operation the one that does not fit
function collect.of(history, needed)
  local txns, keys, named, initial = {}, {}, {}, history.initial
  local verb = VERBS[collect.model_of(history.model)] or guess_verb(history)
  local listed = {}
  for id = 1, history:count() do
    local operation = history:operation(id)
    local txn = { id = id, process = operation.process,
      steps = needed and needed[id] or steps_of(operation),
      outcome = operation.outcome or "info",
      call = operation.call, finish = operation.finish, is_committed = false }
    local message = add(history, keys, named, txn, verb, initial)
      or missing_step(named, txn, operation.input, verb)
    if message then
      return nil, message, operation
    end
    txns[id], listed[id] = txn, operation.listed
  end
  local all = { txns = txns, keys = keys, named = named, history = history,
    has_registers = verb == "w" }
  local further = not needed and needed_steps(all, listed, verb)
  if further and next(further) then
    return collect.of(history, further)
  end
  return all
end

--- Returns the list that a step "r" has read. Jepsen writes nil for none.
---@param step table
---@return any[]
function collect.list_of(step)
  if step[3] == nil or step[3] == NIL then
    return {}
  end
  return step[3]
end

return collect
