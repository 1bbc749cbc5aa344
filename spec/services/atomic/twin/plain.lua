-- SPDX-License-Identifier: MIT
--
-- plain.lua - runs a program in plain Lua, as the naive twin of its machine.
--
-- It replaces only what the manual says differs in a machine, and does so in
-- the simplest way.

-- luacheck: read globals setfenv loadstring table.unpack unpack

local Stores = require "spec.services.atomic.twin.stores"

local plain = {}

local unpack = table.unpack or unpack

-- Returns the greatest key, which the operations keep a positive integer.
local function length(list)
  local last = 0
  for key in next, list do
    last = math.max(last, key)
  end
  return last
end

-- Lua's own functions get a list in which 'false' stands for each hole.
local function without_holes(fn)
  return function(list, ...)
    local filled, last = {}, length(list)
    for at = 1, last do
      filled[at] = list[at] or false
    end
    local result = fn(filled, ...)
    for at = 1, last + 1 do
      list[at] = filled[at] or nil
    end
    return result or nil
  end
end

-- A machine has no weak tables.
local function set_strong_metatable(t, meta)
  if meta then
    rawset(meta, "__mode", nil)
  end
  return setmetatable(t, meta)
end

-- A set is a proxy, which lists its keys as they enter. A removed key leaves
-- its position behind, so that a loop can go on from there.
local function set_of(a, b)
  local meta = { __index = {}, keys = {}, positions = {} }
  function meta.__newindex(_, key, value)
    if value and not meta.__index[key] then
      table.insert(meta.keys, key)
      meta.positions[key] = #meta.keys
    end
    meta.__index[key] = value
  end
  local set = setmetatable({}, meta)
  set[a] = 1
  set[b] = 2
  return set
end

local function ordered_next(t, last)
  local meta = getmetatable(t)
  if not meta then
    return next(t, last)
  end
  for at = (meta.positions[last] or 0) + 1, #meta.keys do
    local key = meta.keys[at]
    if meta.positions[key] == at and t[key] then
      return key, t[key]
    end
  end
  return nil
end

local GLOBALS = setmetatable({
  SET_OF = set_of, next = ordered_next,
  pairs = function(t) return ordered_next, t end,
  LENGTH = length, rawlen = length, setmetatable = set_strong_metatable,
  unpack = function(list) return unpack(list, 1, length(list)) end,
  table = { concat = without_holes(table.concat),
    insert = without_holes(table.insert), remove = without_holes(table.remove),
    sort = without_holes(table.sort) },
}, { __index = _G })

local function compile(text)
  if setfenv then
    return setfenv(assert(loadstring(text, "=plain")), GLOBALS)
  end
  return assert(load(text, "=plain", "t", GLOBALS))
end

---@param program spec.twin.Program
---@return { act: fun(number: integer): string?, dump: fun(): string[] }
function plain.new(program)
  local init, act, dump = compile(program.plain)()
  local stores = Stores.new()
  local self = { rows = program.is_service and stores:collection() or nil }
  init(self, stores:map())
  return {
    act = function(number)
      return stores:run(function() return act(self, number) end)
    end,
    dump = function() return dump(self) end,
  }
end

return plain
