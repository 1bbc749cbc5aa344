-- SPDX-License-Identifier: MIT
--
-- kv.lua - a replicated key-value store.
--
-- Commands and their results:
--   { "set", key, value }       the old value; the value null deletes the key
--   { "delete", key }           the old value
--   { "cas", key, old, new }    true if the value was 'old' and is 'new' now
--   { "append", key, text }     the new length of the text
--   { "add", key, number }      the new number
--   { "get", key }              the value
-- Questions:
--   { "get", key }              the value
--   { "size" }                  the number of keys
--   { "keys", after, count }    the keys after 'after' (default: all keys), in
--                               order; at most 'count' (default 1000)
-- A key is a string or a whole number, a value any value; null (raft.null)
-- stands for no value. 'cas' never finds two tables equal.
--
-- Versions name this text by its hash. Before changing it, keep a copy: see
-- KV_MODULES in machine/files.lua. bindings/machine/compact/kv.c repeats get,
-- set and delete in C, and also knows the hash.

local ordered = require("raft.ordered")

local floor, type = math.floor, type

---@class raft.KV
---@field map table<string|integer, any>
---@field count integer? nil if the map is compact: it counts its keys itself
local KV = { version = 2 }
KV.__index = KV

---@return raft.KV
function KV.new()
  return setmetatable({ map = {}, count = 0 }, KV)
end

--- Moves the keys to a compact map (raft.ordered). A member calls this if its
-- machine is raft.kv itself. Other stores keep a plain table unless they ask.
---@return raft.KV self
function KV:compact()
  self.map = ordered.compact and ordered.compact(self.map) or self.map
  if type(self.map) ~= "table" then
    self.count = nil
  end
  return self
end

---@param value any
---@return boolean
local function is_whole(value)
  return type(value) == "number" and value % 1 == 0 and value > -2 ^ 53
    and value < 2 ^ 53
end

-- Null is the only userdata that a command can contain.
---@param value any
---@return any
local function without_null(value)
  if type(value) == "userdata" then
    return nil
  end
  return value
end

---@param self raft.KV
---@param key string|integer
---@param value any
---@return any old
local function put(self, key, value)
  local map = self.map
  local old = map[key]
  if old ~= nil or value ~= nil then
    map[key] = value
  end
  if self.count and (old == nil) ~= (value == nil) then
    self.count = self.count + (old == nil and 1 or -1)
  end
  return old
end

local commands = {}

function commands.get(self, key)
  return self.map[key]
end

function commands.set(self, key, value)
  if value == nil then
    error("set: expected a value, got none; null deletes the key", 0)
  end
  return put(self, key, without_null(value))
end

function commands.delete(self, key)
  return put(self, key, nil)
end

function commands.cas(self, key, old, new)
  if new == nil then
    error("cas: expected a new value, got none; null deletes the key", 0)
  elseif self.map[key] ~= without_null(old) then
    return false
  end
  put(self, key, without_null(new))
  return true
end

function commands.append(self, key, text)
  local old = self.map[key]
  if old == nil then
    old = ""
  end
  if type(old) ~= "string" or type(text) ~= "string" then
    error("append: expected two strings, got a " .. type(old) .. " and a "
      .. type(without_null(text)), 0)
  end
  put(self, key, old .. text)
  return #old + #text
end

function commands.add(self, key, number)
  local old = self.map[key]
  if old == nil then
    old = 0
  end
  if type(old) ~= "number" or type(number) ~= "number" then
    error("add: expected two numbers, got a " .. type(old) .. " and a "
      .. type(without_null(number)), 0)
  end
  -- A snapshot turns 1.0 into 1. That must not change later sums.
  local sum = old + number
  put(self, key, is_whole(sum) and floor(sum) or sum)
  return sum
end

local questions = { get = commands.get }

function questions.size(self)
  return self.count or ordered.count(self.map)
end

-- An iterator over the keys after 'after', in order.
---@param map table
---@param after any
---@return function, table?, any
local function keys_after(map, after)
  if type(map) ~= "table" then
    return ordered.next, map, after
  end
  local keys, at = ordered.keys(map), 0
  return function()
    repeat
      at = at + 1
    until after == nil or keys[at] == nil or ordered.less(after, keys[at])
    return keys[at]
  end
end

function questions.keys(self, after, count)
  after, count = without_null(after), without_null(count) or 1000
  if type(count) ~= "number" then
    error("keys: expected a number as the count, got a " .. type(count), 0)
  elseif type(after) == "table" then
    error("keys: expected a key to begin after, got a table", 0)
  end
  local keys = {}
  for key in keys_after(self.map, after) do
    if #keys >= count then
      break
    end
    keys[#keys + 1] = key
  end
  return keys
end

---@param what string
---@param words any
---@return any nothing it raises an error
local function unknown(what, words)
  error("unknown " .. what .. " '"
    .. tostring(type(words) == "table" and words[1] or nil) .. "'", 0)
end

---@param command any[]
---@return any
function KV:apply(command)
  local fn = type(command) == "table" and commands[command[1]]
    or unknown("command", command)
  local key = command[2]
  if type(key) ~= "string" and not is_whole(key) then
    error("expected a string or a whole number as a key, got "
      .. tostring(key), 0)
  end
  return fn(self, key, command[3], command[4])
end

---@param question any[]
---@return any
function KV:query(question)
  ---@type function
  local fn = type(question) == "table" and questions[question[1]]
    or unknown("question", question)
  return fn(self, question[2], question[3])
end

---@return table
function KV:snapshot()
  return self.map
end

-- The state hash is computed from the canonical encoding of this value.
---@return table
function KV:digest()
  return self.map
end

-- Semantics 1 has no ordered.count, only pairs, which sorts.
local count_keys = ordered.count or function(map, kind)
  local count = 0
  for _, value in pairs(map) do
    count = count + ((kind == nil or type(value) == kind) and 1 or 0)
  end
  return count
end

-- The first raft.kv stored null as a value. Such keys are removed here and not
-- in migrate, because machines that contain a store call only restore.
---@param image table
function KV:restore(image)
  if count_keys(image, "userdata") > 0 then
    for key, value in ordered.pairs(image) do
      image[key] = without_null(value)
    end
  end
  if type(self.map) == "userdata" then
    self.map = ordered.compact(image)
  else
    self.map, self.count = image, count_keys(image)
  end
end

-- A random command, for luaraft lint.
---@param random fun(n: integer): integer
---@return any[]
function KV.commands(random)
  local words = { "add", "append", "cas", "delete", "get", "set" }
  local word, key = words[random(#words)], "key " .. random(6)
  if word == "add" then
    return { word, key, random(9) }
  elseif word == "append" then
    return { word, "text " .. random(3), "x" }
  end
  return { word, key, random(4), random(4) }
end

return KV
