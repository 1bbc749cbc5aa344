-- SPDX-License-Identifier: MIT
--
-- models.lua - the models that core/check knows: register, cas-register, kv,
-- append, counter, set, queue and mutex. A model converts each operation of a
-- history to an action: a primitive of the C checker, such as "read", whose
-- arguments are byte strings.
--
-- A model is a table. 'keyed' says whether operations on different keys are
-- independent. initial(value, ids) returns the first state as bytes; 'ids'
-- comes from models.new_ids. 'words' maps each operation name, such as "write",
-- to a function(operation, ids). That function returns an action and its one or
-- two arguments. If a value is invalid for the model, it returns nil and a
-- message. If the operation can be ignored, it returns nothing. Failed
-- operations, and reads without an answer, can be ignored.

local core = require "raft.core"
local messages = require "raft.internal.support.messages"

local models = {}

local floor = math.floor

-- ---- values as bytes ------------------------------------------------------

local function bytes_of(value)
  local ok, bytes = core.encode(value)
  if not ok then
    return nil, bytes
  end
  return bytes
end

--- Creates a table that assigns an id to each distinct element of a list or
--- set, so that a model's state can store each element in 4 bytes.
---@return table ids
function models.new_ids()
  return { of = {}, of_scalar = {}, values = {}, count = 0 }
end

local function element(ids, value)
  local bytes, message = bytes_of(value)
  if not bytes then
    return nil, message
  end
  local id = ids.of[bytes]
  if not id then
    local number = ids.count
    ids.count = number + 1
    id = string.char(floor(number / 2 ^ 24) % 256,
      floor(number / 2 ^ 16) % 256, floor(number / 256) % 256, number % 256)
    ids.of[bytes], ids.values[id] = id, value
  end
  -- Each read of a set repeats its elements, so this saves most encodings.
  if type(value) == "string"
     or type(value) == "number" and math.abs(value) < 2 ^ 53 then
    ids.of_scalar[value] = id
  end
  return id
end

local function sequence(ids, list)
  if list == nil or list == core.null then
    list = {}
  elseif type(list) ~= "table" then
    return messages.expected("a list", list)
  end
  local parts, of_scalar = {}, ids.of_scalar
  for i, value in ipairs(list) do
    local id, message = of_scalar[value], nil
    if not id then
      id, message = element(ids, value)
    end
    if not id then
      return nil, message
    end
    parts[i] = id
  end
  if messages.count(list) > #parts then
    return nil, "expected a list, got a map, or a list with holes"
  end
  return table.concat(parts)
end

local function collection(ids, list)
  local bytes, message = sequence(ids, list)
  return bytes and core.sorted_set(bytes), message
end

-- Converts a whole number to 8 bytes, little-endian, in two's complement.
local function sum(value)
  if value == nil or value == core.null then
    value = 0
  elseif type(value) ~= "number" or value % 1 ~= 0
     or value <= -2 ^ 53 or value >= 2 ^ 53 then
    return messages.expected("an integer", value)
  end
  local bytes = {}
  for i = 1, 8 do
    bytes[i] = string.char(value % 256)
    value = floor(value / 256)
  end
  return table.concat(bytes)
end

local function text(value)
  if value == nil or value == core.null then
    return ""
  elseif type(value) ~= "string" then
    return messages.expected("a string", value)
  end
  return value
end

-- ---- encoding operations for the C checker --------------------------------

-- Returns a function that converts a read to an action of the C checker.
-- encode(output, ids) encodes the value that was read.
local function reader(encode)
  return function (operation, ids)
    if operation.outcome ~= "ok" then
      return
    end
    local bytes, message = encode(operation.output, ids)
    if not bytes then
      return nil, message
    end
    return "read", bytes
  end
end

-- Returns a function that converts a write to an action of the C checker.
-- encode(input, ids) encodes the value that is written.
local function writer(action, encode)
  return function (operation, ids)
    local bytes, message = encode(operation.input, ids)
    if not bytes then
      return nil, message
    end
    return action, bytes
  end
end

-- Returns a function that converts a compare-and-set to an action of the C
-- checker. The operation's input is { old, new }, and its output is false if
-- the state was not 'old'.
local function cas(encode)
  return function (operation, ids)
    local pair = operation.input
    if type(pair) ~= "table" then
      return messages.expected("{ old, new }", pair)
    end
    for name in pairs(pair) do -- either value may be nil
      if name ~= 1 and name ~= 2 then
        return nil, "expected { old, new }, got a table with "
          .. tostring(name)
      end
    end
    local old, message = encode(pair[1], ids)
    local new, other = encode(pair[2], ids)
    if not old or not new then
      return nil, message or other
    elseif operation.outcome == "ok" and operation.output == false then
      return "differs", old
    end
    return "swap", old, new
  end
end

local function with_ids_last(encode)
  return function (value, ids)
    return encode(ids, value)
  end
end

local as_sequence = with_ids_last(sequence)
local as_collection = with_ids_last(collection)
local as_element = with_ids_last(element)

local function dequeue(operation, ids)
  if operation.outcome ~= "ok" then
    return "take_any", ""
  elseif operation.output == nil or operation.output == core.null then
    return "read", ""
  end
  local id, message = element(ids, operation.output)
  if not id then
    return nil, message
  end
  return "take", id
end

-- ---- showing states -------------------------------------------------------

local function shown_elements(bytes, ids)
  local list = {}
  for at = 1, #bytes, 4 do
    list[#list + 1] = ids.values[bytes:sub(at, at + 3)]
  end
  return list
end

-- Decodes a signed 64-bit number. For a negative number, 'value' starts at -1,
-- which extends the sign. Decoding it as unsigned and subtracting 2^64 would
-- lose precision in a float.
local function shown_sum(bytes)
  local value = bytes:byte(8) < 128 and 0 or -1
  for i = 8, 1, -1 do
    value = value * 256 + bytes:byte(i)
  end
  return value
end

local function shown_value(bytes)
  local ok, value = core.decode(bytes)
  return ok and value
end

-- ---- models ---------------------------------------------------------------

local function model(name, encode, shown, words, keyed)
  models[name] = {
    name = name, keyed = keyed, words = words, initial = encode,
    shown = shown,
  }
end

local REGISTER = { read = reader(bytes_of), write = writer("write", bytes_of) }
REGISTER.get, REGISTER.put = REGISTER.read, REGISTER.write

model("register", bytes_of, shown_value, REGISTER, true)
model("cas-register", bytes_of, shown_value, {
  read = REGISTER.read, write = REGISTER.write, cas = cas(bytes_of),
  get = REGISTER.get, put = REGISTER.put,
}, true)
model("kv", text, function (bytes)
  return bytes
end, {
  get = reader(text), put = writer("write", text),
  append = writer("append", text), cas = cas(text),
}, true)
model("append", as_sequence, shown_elements, {
  read = reader(as_sequence), append = writer("append", as_element),
}, true)
model("counter", sum, shown_sum, {
  read = reader(sum), add = writer("add", sum),
}, true)
model("set", as_collection, shown_elements, {
  read = reader(as_collection), add = writer("insert", as_element),
}, true)
model("queue", as_sequence, shown_elements, {
  enqueue = writer("append", as_element), dequeue = dequeue,
}, true)

-- Returns the converter for a mutex operation that changes the state from
-- 'from' to 'to'. The states are "free" and "held".
local function lock(from, to)
  return function (operation)
    if operation.outcome == "ok" and operation.output == false then
      return "differs", from
    end
    return "swap", from, to
  end
end

model("mutex", function (value)
  return value and "held" or "free"
end, function (bytes)
  return bytes
end, {
  acquire = lock("free", "held"), release = lock("held", "free"),
}, true)

return models
