-- SPDX-License-Identifier: MIT
--
-- guess.lua - chooses the model (register, queue, …) against which a history
-- file is checked. The choice depends on the names of the operations, and on
-- the values of one sample operation with each name.

local NIL = require("raft.core").null

local guess = {}

-- Names of the steps in a Jepsen transaction such as [["append", 1, 2], …].
local PARTS = { append = true, r = true, w = true, read = true, write = true }

-- Returns whether a value looks like a Jepsen transaction: a list whose first
-- element is a list that begins with an operation name from PARTS.
local function is_transaction(value)
  return type(value) == "table" and type(value[1]) == "table"
    and PARTS[value[1][1]] ~= nil
end

-- Returns whether 'value' is a pair that begins with null. Jepsen's versioned
-- registers use pairs { version, value }, in which the version is null until it
-- is known.
local function has_version(value)
  return type(value) == "table" and #value == 2 and value[1] == NIL
end

local TRANSACTIONS = 'expected operations on one object each, got'
  .. ' transactions ("%s"): give --model list-append or --model rw-register'

--- Guesses the model of a history from the names and values of its operations.
--- For example, "enqueue" suggests a queue.
---@param record raft.core.History
---@return string? model
---@return string? message why no model fits
---@return integer? number of the operation that no model fits
function guess.model(record)
  local words, first = {}, {} -- values of the first operation of each name
  for _, word in ipairs(record:words()) do
    words[word.f] = true
    if word.first then
      local _, key, input, _, output, _, _, has_map
        = record:operation(word.first)
      first[word.f] = { key = key, input = input, output = output,
        has_map = has_map }
      if word.f == "txn" or is_transaction(input) or is_transaction(output)
      then
        return nil, TRANSACTIONS:format(word.f), word.first
      end
    end
  end
  if words.get or words.put then
    local put = first.put and first.put.input or first.get and first.get.output
    local has_text = put == nil or type(put) == "string"
    return (has_text or words.append) and "kv"
      or words.cas and "cas-register" or "register"
  elseif words.append then
    return "append"
  elseif words.enqueue or words.dequeue then
    return "queue"
  elseif words.transfer then
    return "bank"
  elseif words.acquire or words.release then
    return "mutex"
  elseif words.cas or words.write then
    local one = first.write or first.cas
    return one and has_version(one.input) and "versioned-register"
      or words.cas and "cas-register" or "register"
  elseif first.read and type(first.read.output) == "table" then
    return first.read.has_map and "bank" or "set"
  end
  return words.add and "counter" or "register"
end

return guess
