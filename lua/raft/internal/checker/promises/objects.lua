-- SPDX-License-Identifier: MIT
--
-- objects.lua - sorts the operations of a history by key, for the checks of
-- promises (checker/promises.lua), and names operations in sentences.

local check_evidence = require "raft.internal.checker.evidence"
local json = require "raft.internal.support.json"

local objects = {}

---@class PromiseObject the set, list, register, counter or queue of one key
---@field key any
---@field successes table[] the operations that succeeded
---@field writes table[] the writes that may have taken effect
---@field acknowledged table[] those of them that succeeded
---@field reads table[] the reads or dequeues that succeeded
---@field finals table[] the last read of each final reader, if it succeeded
---@field unread string? names a final reader whose answer is missing
---@field refusing string? the same, for one whose member refuses as a follower
---@field unknown_takes integer dequeues with an unknown outcome

local NIL = {} -- stands for nil as the key of a table
local SHOWN = 60 -- bytes of a value in a sentence

--- Returns a table key that is the same for equal values.
---@param value any
---@return any
function objects.id(value)
  if value == nil then
    return NIL
  elseif type(value) == "table" or type(value) == "string" then
    return json.encode(value)
  end
  return value
end

--- Returns the ids of a list's elements as a set.
---@param list any[]
---@return table<any, true>
function objects.set_of(list)
  local set = {}
  for _, value in ipairs(list) do
    set[objects.id(value)] = true
  end
  return set
end

--- Names the member to which a final reader is bound, if there is one.
---@param process integer|string
---@return string?
function objects.member_of(process)
  local number = type(process) == "string" and process:match "^final%-(%d+)$"
  if number then
    return "member " .. number
  end
end

--- Returns whether a process is one that reads after all faults have ended:
--- "final", or "final-N" at member N.
---@param process integer|string
---@return boolean
function objects.is_final(process)
  return process == "final" or objects.member_of(process) ~= nil
end

--- Returns the elements that a read of a set, list or queue has returned.
---@param read table
---@return any[]
function objects.elements(read)
  if read.f == "dequeue" then
    return { read.output }
  end
  return read.output or {}
end

local function is_read(operation)
  local role = check_evidence.ROLES[operation.f]
  return role == "read" or role == "take"
end

local function add(object, operation)
  local outcome = operation.outcome
  if outcome == "fail" then
    return
  elseif not is_read(operation) then
    table.insert(object.writes, operation)
  end
  if outcome == "ok" then
    table.insert(object.successes, operation)
    table.insert(is_read(operation) and object.reads or object.acknowledged,
      operation)
  elseif operation.f == "dequeue" then
    object.unknown_takes = object.unknown_takes + 1
  end
end

-- Sets the fields 'finals', 'unread' and 'refusing' of all objects.
local function add_finals(list, by_key, operations)
  local readers, last, is_refused = {}, {}, {}
  for _, operation in ipairs(operations) do
    if objects.is_final(operation.process) and is_read(operation) then
      local reader = operation.process
      if not last[reader] then
        readers[#readers + 1], last[reader] = reader, {}
      end
      last[reader][by_key[objects.id(operation.key)]] = operation
      is_refused[reader] = operation.reason == "not_leader"
    end
  end
  for _, object in ipairs(list) do
    for _, reader in ipairs(readers) do
      local read = last[reader][object]
      if read and read.outcome == "ok" then
        table.insert(object.finals, read)
      elseif is_refused[reader] then
        object.refusing = objects.member_of(reader) or reader
      else
        object.unread = objects.member_of(reader) or reader
      end
    end
  end
end

--- Returns the objects of a history, in the order of their first use.
---@param operations table[] see history:operation
---@return PromiseObject[]
function objects.of(operations)
  local list, by_key = {}, {}
  for _, operation in ipairs(operations) do
    local key = objects.id(operation.key)
    if not by_key[key] then
      by_key[key] = { key = operation.key, successes = {}, writes = {},
        acknowledged = {}, reads = {}, finals = {}, unknown_takes = 0 }
      list[#list + 1] = by_key[key]
    end
    add(by_key[key], operation)
  end
  add_finals(list, by_key, operations)
  return list
end

--- Says when each value of a register was written: after the moment 'call', and
--- before 'finish', when it was first acknowledged or read. Moments are
--- positions in the history. A value is older than another if its 'finish'
--- precedes the other's 'call'.
---@param object PromiseObject whose reads return only what was written
---@return table<any, { call: number, finish: number }> spans by id of the value
function objects.spans(object)
  local spans = { [NIL] = { call = 0, finish = 0 } }
  for _, write in ipairs(object.writes) do
    spans[objects.id(write.input)] = { call = write.call,
      finish = write.outcome == "ok" and write.finish or math.huge }
  end
  for _, read in ipairs(object.reads) do
    local span = spans[objects.id(read.output)]
    span.finish = math.min(span.finish, read.finish)
  end
  return spans
end

--- Formats a value for a sentence.
---@param value any
---@return string
function objects.shown(value)
  return value == nil and "nil" or json.abbreviate(value, SHOWN)
end

--- Names an operation: "add 7 (key 2, process 3, at 1.250 s)".
---@param operation table
---@return string
function objects.named(operation)
  local what, facts = operation.f, {}
  if not what:find "^[%w_.-]+$" then
    what = objects.shown(what)
  end
  if operation.input ~= nil then
    what = what .. " " .. objects.shown(operation.input)
  end
  if operation.key ~= nil then
    facts[1] = "key " .. objects.shown(operation.key)
  end
  facts[#facts + 1] = "process " .. objects.shown(operation.process)
  if operation.member then
    facts[#facts + 1] = "member " .. operation.member
  end
  if operation.line then
    facts[#facts + 1] = ("line %d"):format(operation.line)
  elseif operation.call_time then
    facts[#facts + 1] = ("at %.3f s"):format(operation.call_time / 1e6)
  end
  return ("%s (%s)"):format(what, table.concat(facts, ", "))
end

return objects
