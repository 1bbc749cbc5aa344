-- SPDX-License-Identifier: MIT
--
-- recorded.lua - a history that was read from a file.
--
-- The operations are stored compactly in C (bindings/check/history.c). Lua
-- tables need ten times as much memory, so they are built only when a program
-- accesses one of the fields in LAZY. Once they are built, the history is an
-- ordinary History (raft/history.lua).

local history = require "raft.history"

local recorded = {}

local History = history.History

-- Fields of a history that are built from its compact C representation on first
-- use.
local LAZY = { operations = true, list = true, running = true }

-- Copies an operation from the history's C representation into a Lua table.
-- into.has_map is set if the operation's output was a map in the file. The Lua
-- table alone cannot show this: a map with the keys 1, 2, … looks like a list.
local function copy(record, number, into)
  into.number = number
  into.f, into.key, into.input, into.outcome, into.output, into.process,
    into.line, into.has_map = record:operation(number)
  return into
end

-- Like copy, but also copies timestamps and other fields that the
-- linearizability search does not need. One constructor is much faster than a
-- table that grows.
local function copy_all(record, number)
  local f, key, input, outcome, output, process, line, has_map
    = record:operation(number)
  local call, finish, call_time, end_time, age, reason, listed
    = record:times(number)
  return { number = number, f = f, key = key, input = input, outcome = outcome,
    output = output, process = process, line = line, has_map = has_map,
    call = call, finish = finish, call_time = call_time, end_time = end_time,
    age = age, reason = reason, listed = listed }
end

-- Builds the Lua tables of an ordinary history from its compact C
-- representation.
local function load(self)
  local record = rawget(self, "record")
  local counts = record:counts()
  local operations, list, running = {}, {}, {}
  for number = 1, counts.operations do
    local operation = copy_all(record, number)
    operations[number] = operation
    if not operation.outcome then
      running[operation.process] = number
    end
  end
  for at = 1, counts.events do
    local number, is_end = record:event(at)
    local operation = operations[number]
    if is_end then
      list[at] = { process = operation.process, type = operation.outcome,
        f = operation.f, key = operation.key, value = operation.output,
        time = operation.end_time, reason = operation.reason,
        operation = number }
    else
      list[at] = { process = operation.process, type = "invoke",
        f = operation.f, key = operation.key, value = operation.input,
        time = operation.call_time, age = operation.age, operation = number }
    end
  end
  record:close()
  rawset(self, "record", nil)
  self.operations, self.list, self.running = operations, list, running
  return setmetatable(self, History)
end

-- These methods read the history's C representation directly, without building
-- the Lua tables.
local Methods = {}

function Methods:count()
  local record = rawget(self, "record")
  return record and record:counts().operations or History.count(self)
end

function Methods:bytes()
  local record = rawget(self, "record")
  return record and record:counts().bytes or History.bytes(self)
end

function Methods:operation(number)
  local record = rawget(self, "record")
  return record and copy_all(record, number)
    or History.operation(self, number)
end

function Methods:each()
  local record = rawget(self, "record")
  if not record then
    return History.each(self)
  end
  local number, count, shared = 0, record:counts().operations, {}
  return function ()
    number = number + 1
    if number <= count then
      return number, copy(record, number, shared)
    end
  end
end

local Recorded = {
  __index = function (self, name)
    return LAZY[name] and load(self)[name] or Methods[name] or History[name]
  end,
}

--- Makes a History object from a file that the C reader has fully parsed.
---@param record raft.core.History
---@return History
function recorded.new(record)
  return setmetatable({ record = record,
    has_ages = record:counts().has_ages }, Recorded)
end

return recorded
