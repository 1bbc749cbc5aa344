-- SPDX-License-Identifier: MIT
--
-- once.lua - compares the operations of workload.exactly_once with the effects
-- that they have had.

local printable = require "raft.internal.support.printable"

local once = {}

---@class EffectsRead
---@field ids string[] sorted, with one id for each effect
---@field unsettled string? why more effects may still come

local NAMED_MAX = 5 -- operations in one message

local OUTCOMES = {
  ok = { least = 1, most = 1, text = "was acknowledged" },
  info = { least = 0, most = 1, text = "has an unknown outcome" },
  fail = { least = 0, most = 0, text = "failed" },
}

--- Returns the same string for 1001, 1001.0 and "1001".
---@param id number|string
---@return string
function once.id_text(id)
  if type(id) == "number" then
    return ("%.17g"):format(id)
  end
  return id
end

local function effects_text(count)
  if count == 0 then
    return "no effect"
  end
  return count == 1 and "1 effect" or ("%d effects"):format(count)
end

---@param effects EffectsRead
---@return table<string, integer> counts of the effects, by id
function once.counts(effects)
  local counts = {}
  for _, id in ipairs(effects.ids) do
    counts[id] = (counts[id] or 0) + 1
  end
  return counts
end

--- Says why an operation must not end with that many effects.
---@param operation table
---@param count integer
---@return string? message nil: it may
function once.mismatch(operation, count)
  local rule = OUTCOMES[operation.outcome or "info"]
  if count > rule.most or count < rule.least then
    return ("operation %s %s, but has %s"):format(
      once.id_text(operation.input), rule.text, effects_text(count))
  end
end

--- Names the acknowledged operations that have no effect yet.
---@param history History
---@param effects EffectsRead
---@return string text the end of a message, or ""
function once.waiting_text(history, effects)
  local counts, ids = once.counts(effects), {}
  for _, operation in history:each() do
    local id = operation.f == "call" and once.id_text(operation.input)
    if id and operation.outcome == "ok" and not counts[id] then
      table.insert(ids, id)
    end
  end
  if not ids[1] then
    return ""
  end
  return "; acknowledged operations without an effect: "
    .. table.concat(ids, ", ", 1, math.min(#ids, NAMED_MAX))
    .. (#ids > NAMED_MAX and (" and %d more"):format(#ids - NAMED_MAX) or "")
end

--- Finds the first operation that has a wrong number of effects. An effect
--- counts as missing only if no more can come.
---@param history History
---@param effects EffectsRead
---@return string? message nil: there is none
---@return integer? number of the operation; nil: it was never sent
function once.first_wrong(history, effects)
  local counts = once.counts(effects)
  for number, operation in history:each() do
    if operation.f == "call" then
      local id = once.id_text(operation.input)
      local message = once.mismatch(operation, counts[id] or 0)
      if message and (counts[id] or not effects.unsettled) then
        return message, number
      end
      counts[id] = nil
    end
  end
  for _, id in ipairs(effects.ids) do
    if counts[id] then
      return ("no operation %s was sent, but it has %s"):format(
        printable.line(id), effects_text(counts[id]))
    end
  end
end

---@param history History
---@return boolean
function once.has_acknowledgement(history)
  for _, operation in history:each() do
    if operation.f == "call" and operation.outcome == "ok" then
      return true
    end
  end
  return false
end

--- Judges a history that ends with the read of the effects.
---@param history History
---@return true? ok
---@return string? message
---@return table? detail
function once.judge(history)
  local last = history.operations[history:count()]
  if last.f ~= "read" then
    return nil, "the effects were not read", { verdict = "unknown" }
  end
  local message, number = once.first_wrong(history, last.output)
  if message then
    return nil, message, { operation = number }
  elseif last.output.unsettled then
    return nil, last.output.unsettled, { verdict = "unknown" }
  elseif once.has_acknowledgement(history) then
    return true
  end
  return nil, "no operation was acknowledged, so nothing was tested",
    { verdict = "unknown" }
end

return once
