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
-- Queries:
--   { "get", key }              the value
--   { "size" }                  the number of keys
--   { "keys", after, count }    the keys after 'after' (default: all keys), in
--                               order; at most 'count' (default 1000)
-- A key is a string or an integer, a value any value; null (raft.null) stands
-- for no value. 'cas' never finds two tables equal.
--
-- A command checks before it writes, so this machine needs no rollback.
--
-- Versions name this text by its hash. Before changing it, keep a copy: see
-- KV_MODULES in machine/files.lua. bindings/machine/compact/kv.c repeats get,
-- set and delete in C, and also knows the hash. It applies the limit on a
-- value's size to tables, too.

local ordered = require("raft.ordered")

local floor, type = math.floor, type

-- An answer has at most 1 MiB, and the header of a long string takes 5 bytes.
local STRING_MAX = 1024 * 1024 - 5
local EXACT = 2 ^ 53 -- every Lua has all the integers below this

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
  return type(value) == "number" and value % 1 == 0 and value > -EXACT
    and value < EXACT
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

-- Semantics 1 has no ordered.count, only pairs, which sorts.
local count_keys = ordered.count or function(map, kind)
  local count = 0
  for _, value in pairs(map) do
    count = count + ((kind == nil or type(value) == kind) and 1 or 0)
  end
  return count
end

---@param self raft.KV
---@param key string|integer
---@param old any the key's present value
---@param value any nil or null deletes the key
local function replace(self, key, old, value)
  local kind = type(value)
  if kind == "userdata" then
    value = nil
  elseif kind == "string" and #value > STRING_MAX then
    error("expected a value of at most 1 MiB, so that it can be read back, got "
      .. tostring(#value + 5) .. " bytes", 0)
  end
  if old ~= nil or value ~= nil then
    self.map[key] = value
  end
  if self.count and (old == nil) ~= (value == nil) then
    self.count = self.count + (old == nil and 1 or -1)
  end
end

local commands = {}

function commands.get(self, key)
  return self.map[key]
end

function commands.set(self, key, value)
  if value == nil then
    error("set: expected a value, got none; null deletes the key", 0)
  end
  local old = self.map[key]
  replace(self, key, old, value)
  return old
end

function commands.delete(self, key)
  local old = self.map[key]
  replace(self, key, old, nil)
  return old
end

function commands.cas(self, key, old, new)
  if old == nil then
    error("cas: expected an old value, got none; null means that the key does"
      .. " not exist", 0)
  elseif new == nil then
    error("cas: expected a new value, got none; null deletes the key", 0)
  end
  old = without_null(old)
  if self.map[key] ~= old then
    return false
  end
  replace(self, key, old, new)
  return true
end

function commands.append(self, key, text)
  local old = self.map[key]
  if old ~= nil and type(old) ~= "string" or type(text) ~= "string" then
    error("append: expected two strings, got a "
      .. (old == nil and "string" or type(old)) .. " and a "
      .. type(without_null(text)), 0)
  end
  local new = (old or "") .. text
  replace(self, key, old, new)
  return #new
end

-- Returns whether a sum has wrapped around, is not finite, or is a sum of
-- integers that was rounded.
---@param a number
---@param b number
---@param sum number
---@return boolean
local function has_overflowed(a, b, sum)
  if b > 0 and sum < a or b < 0 and sum > a or sum - sum ~= 0 then
    return true
  end
  return (sum - a ~= b or sum - b ~= a) and a % 1 == 0 and b % 1 == 0
end

function commands.add(self, key, number)
  local old = self.map[key]
  if old ~= nil and type(old) ~= "number" or type(number) ~= "number" then
    error("add: expected two numbers, got a "
      .. (old == nil and "number" or type(old)) .. " and a "
      .. type(without_null(number)), 0)
  end
  local sum = (old or 0) + number
  local is_small = sum > -EXACT and sum < EXACT
  if not (is_small and number > -EXACT and number < EXACT)
     and has_overflowed(old or 0, number, sum) then
    error("add: overflow: expected a sum that a number can hold, got "
      .. tostring(old or 0) .. " + " .. tostring(number), 0)
  end
  -- A snapshot turns 1.0 into 1. That must not change later sums.
  replace(self, key, old, is_small and sum % 1 == 0 and floor(sum) or sum)
  return sum
end

local queries = { get = commands.get }

function queries.size(self)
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

function queries.keys(self, after, count)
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

-- The words of each command and query.
local FORMS = {
  add = { "add", "key", "number" },
  append = { "append", "key", "text" },
  cas = { "cas", "key", "old", "new" },
  delete = { "delete", "key" },
  get = { "get", "key" },
  keys = { "keys", "after", "count" },
  set = { "set", "key", "value" },
  size = { "size" },
}

-- Checks a call's name, length and key, and runs it. A set is also checked for
-- a named field such as 'ttl'. That count is slow, but C runs the usual sets.
---@param self raft.KV
---@param handlers table<string, function>
---@param noun string for messages
---@param call any
---@return any
local function run(self, handlers, noun, call)
  local name = nil
  if type(call) == "table" then
    name = call[1]
  end
  local handler, form = handlers[name], FORMS[name]
  if not handler then
    error("unknown " .. noun .. " '" .. tostring(name) .. "'", 0)
  elseif call[#form + 1] ~= nil or name == "set" and count_keys(call) > #form
  then
    error("expected [" .. table.concat(form, ", ") .. "], got more arguments",
      0)
  end
  local key = call[2]
  if form[2] == "key" and type(key) ~= "string" and not is_whole(key) then
    error("expected a string or an integer as a key, got " .. tostring(key), 0)
  end
  return handler(self, key, call[3], call[4])
end

---@param command any[]
---@return any
function KV:apply(command)
  return run(self, commands, "command", command)
end

---@param query any[]
---@return any
function KV:query(query)
  return run(self, queries, "query", query)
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

-- The first raft.kv stored null as a value. Such keys are removed here and not
-- in migrate, because machines that contain a store call only restore.
---@param image table
function KV:restore(image)
  if count_keys(image, "userdata") > 0 then
    for key, value in ordered.pairs(image) do
      if without_null(value) == nil then
        image[key] = nil
      end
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
  elseif word == "set" then
    return { word, key, random(4) }
  elseif word == "cas" then
    return { word, key, random(4), random(4) }
  elseif word == "append" then
    return { word, "text " .. random(3), "x" }
  end
  return { word, key }
end

return KV
