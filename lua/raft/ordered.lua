-- SPDX-License-Identifier: MIT
--
-- ordered.lua - raft.ordered: pairs, next and sort with a fixed order.
--
-- With Lua's own pairs, two members may visit the keys of equal tables in
-- different orders. Here the order is: numbers by value, strings byte by byte,
-- false, true. Other keys raise an error, because two processes cannot agree on
-- an order for them.
--
-- Some errors are raised on lines of this file, and a machine may store their
-- text. So the code must stay at the same lines; see machine.lua, CHUNK_NAMES.

local ordered = {}

local error, rawget, real_next, type = error, rawget, next, type
local maps = package.loaded["raft.compact"] -- only in the state of a machine
local getmetatable = debug and debug.getmetatable or getmetatable
local table_sort, math_min, byte = table.sort, math.min, string.byte

-- Compares bytes. On some VMs the operator < depends on the process's locale.
local string_less = function(a, b)
  for i = 1, math_min(#a, #b) do
    local byte_a, byte_b = byte(a, i), byte(b, i)
    if byte_a ~= byte_b then
      return byte_a < byte_b
    end
  end
  return #a < #b
end

-- trust_comparison replaces this: table.sort is faster without a callback.
local sort_strings = function(strings)
  table_sort(strings, string_less)
end

--- Allows the operator < for strings in this lua_State, for speed. The caller
-- guarantees the locale "C" whenever Lua runs (bindings/machine/machine.c).
function ordered.trust_comparison()
  string_less = function(a, b)
    return a < b
  end
  sort_strings = table_sort
end

local RANK = { number = 1, string = 2, boolean = 3 }

local function rank_of(key, level)
  local rank = RANK[type(key)]
  if not rank then
    error("a table with a " .. type(key) .. " as a key has no order: use"
      .. " numbers, strings or booleans as keys", level + 1)
  end
  return rank
end

local function key_less(a, b)
  local rank_a, rank_b = RANK[type(a)], RANK[type(b)]
  if rank_a ~= rank_b then
    return rank_a < rank_b
  elseif rank_a == 1 then
    return a < b
  elseif rank_a == 2 then
    return string_less(a, b)
  end
  return not a and b
end

---@type fun(a: any, b: any): boolean # Whether key a sorts before key b.
function ordered.less(a, b)
  rank_of(a, 2)
  rank_of(b, 2)
  return key_less(a, b)
end

--- The keys of a table, in order: { 1, 2, "a", "bc", true }.
---@param t table
---@param level integer? stack level that an error names; default 1: the caller
---@return any[]
function ordered.keys(t, level)
  if maps and maps.is_compact(t) then return maps.keys(t) end
  local numbers, strings, ascending, last = {}, {}, true, nil
  for key in real_next, t do
    local rank = rank_of(key, (level or 1) + 1)
    if rank == 1 then
      ascending = ascending and (last == nil or last < key)
      last = key
      numbers[#numbers + 1] = key
    elseif rank == 2 then
      strings[#strings + 1] = key
    end
  end
  if not ascending then
    table_sort(numbers)
  end
  sort_strings(strings)
  for i = 1, #strings do
    numbers[#numbers + 1] = strings[i]
  end
  if rawget(t, false) ~= nil then
    numbers[#numbers + 1] = false
  end
  if rawget(t, true) ~= nil then
    numbers[#numbers + 1] = true
  end
  return numbers
end

--- Like pairs, in key order. Skips keys removed or added during the loop.
---@type fun(t: table): function, any, any # Uses __pairs on every VM.
function ordered.pairs(t)
  local meta = getmetatable(t)
  local own = type(meta) == "table" and rawget(meta, "__pairs")
  if own then
    local iterate, state, first = own(t)
    return iterate, state, first
  elseif type(t) ~= "table" then
    error("bad argument #1 to 'pairs' (table expected, got "
      .. (t == nil and "no value" or type(t)) .. ")", 2)
  end
  local keys = ordered.keys(t, 2)
  local position = 0
  return function()
    while true do
      position = position + 1
      local key = keys[position]
      if key == nil then
        return nil
      end
      local value = rawget(t, key)
      if value ~= nil then
        return key, value
      end
    end
  end, t, nil
end

-- The sorted keys of the last table that ordered.next visited, so that a loop
-- over a table sorts once and not for each key. The sandbox calls forget()
-- before each command: results must not depend on earlier calls.
local walk = { table = nil, keys = nil, position = 0 }

function ordered.forget()
  walk.table, walk.keys, walk.position = nil, nil, 0
end

local function position_after(keys, key)
  local low, high = 1, #keys + 1
  while low < high do
    local middle = (low + high - (low + high) % 2) / 2
    if key_less(key, keys[middle]) then
      high = middle
    else
      low = middle + 1
    end
  end
  return low
end

---@type fun(t: table, key?: any): any, any # Like next, but sorts the keys.
function ordered.next(t, key)
  if maps and maps.is_compact(t) then return maps.next(t, key) end
  if type(t) ~= "table" then
    error("bad argument #1 to 'next' (table expected, got "
      .. (t == nil and "no value" or type(t)) .. ")", 2)
  elseif key == nil then
    if real_next(t) == nil then
      return nil
    end
    walk.table, walk.keys, walk.position = t, ordered.keys(t, 2), 0
  elseif walk.table ~= t or walk.keys[walk.position] ~= key then
    rank_of(key, 2)
    walk.table, walk.keys = t, ordered.keys(t, 2)
    walk.position = position_after(walk.keys, key) - 1
  end
  while true do
    walk.position = walk.position + 1
    local found = walk.keys[walk.position]
    if found == nil then
      ordered.forget()
      return nil
    end
    local value = rawget(t, found)
    if value ~= nil then
      return found, value
    end
  end
end

local RUN = 8 -- lists of this length are sorted by insertion

local function insertion_sort(list, first, last, less)
  for i = first + 1, last do
    local value = list[i]
    local j = i - 1
    while j >= first and less(value, list[j]) do
      list[j + 1] = list[j]
      j = j - 1
    end
    list[j + 1] = value
  end
end

local function merge(from, to, first, middle, last, less)
  local left, right = first, middle + 1
  for at = first, last do
    if right > last
       or (left <= middle and not less(from[right], from[left])) then
      to[at] = from[left]
      left = left + 1
    else
      to[at] = from[right]
      right = right + 1
    end
  end
end

local function default_less(a, b)
  return a < b
end

--- Like table.sort, but equal elements keep their order, so all members agree.
---@type fun(list: any[], less?: fun(a: any, b: any): boolean)
function ordered.sort(list, less)
  if type(list) ~= "table" then
    error("bad argument #1 to 'sort' (table expected, got "
      .. (list == nil and "no value" or type(list)) .. ")", 2)
  elseif less ~= nil and type(less) ~= "function" then
    error("bad argument #2 to 'sort' (function expected, got "
      .. type(less) .. ")", 2)
  end
  less = less or default_less
  local count = #list
  for first = 1, count, RUN do
    insertion_sort(list, first, math_min(first + RUN - 1, count), less)
  end
  local from, to = list, {}
  local width = RUN
  while width < count do
    for first = 1, count, 2 * width do
      local middle = math_min(first + width - 1, count)
      local last = math_min(first + 2 * width - 1, count)
      merge(from, to, first, middle, last, less)
    end
    from, to = to, from
    width = 2 * width
  end
  if from ~= list then
    for i = 1, count do
      list[i] = from[i]
    end
  end
end

--- Counts the keys of a table. Unlike ordered.pairs, it does not sort them.
---@param t table
---@param kind string? only keys whose value has this type, such as "string"
---@return integer
function ordered.count(t, kind)
  if maps and maps.is_compact(t) then
    return maps.count(t, kind)
  elseif type(t) ~= "table" then
    error("bad argument #1 to 'count' (table expected, got " .. type(t) .. ")",
      2)
  end
  local count = 0
  for _, value in real_next, t do
    if kind == nil or type(value) == kind then
      count = count + 1
    end
  end
  return count
end

--- A compact map with the pairs of a table, for large states; see
-- docs/machines.md. Outside of a machine the result is the table itself.
---@param t table? default: no pairs. A compact map is returned as it is
---@return table
function ordered.compact(t)
  if maps and maps.is_compact(t) then
    return t --[[@as table]]
  elseif t ~= nil and type(t) ~= "table" then
    error("bad argument #1 to 'compact' (table expected, got " .. type(t)
      .. ")", 2)
  elseif not maps then
    return t or {}
  end
  local map, message = maps.new(t or {})
  return map or error(message, 2)
end

return ordered
