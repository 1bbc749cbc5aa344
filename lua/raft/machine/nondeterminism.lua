-- SPDX-License-Identifier: MIT
--
-- nondeterminism.lua - makes Lua's libraries behave differently on each member
-- of a simulated cluster.
--
-- A machine without a sandbox may depend on the order of pairs, on addresses in
-- tostring, on the clock, on random numbers or on garbage collection. In real
-- clusters these differ between members, so the states diverge. This module
-- derives all of them from a seed that differs per member, so that the states
-- diverge in a simulation too. The same seed gives the same behaviour on every
-- VM, so that a failed run can be repeated.
--
-- As in Lua, a member always visits an unchanged table in the same order. After
-- a restart, or on another member, the order is different.
--
-- The module changes the global variables of its lua_State.

-- luacheck: read globals table.unpack

local random = require "raft.internal.support.random"

local nondeterminism = {}

local error, getmetatable, next, pairs = error, getmetatable, next, pairs
local rawequal, rawget, select, type = rawequal, rawget, select, type
local setmetatable, tostring, unpack = setmetatable, tostring, table.unpack
local collectgarbage, floor = collectgarbage, math.floor
local string_byte, string_format = string.byte, string.format
local string_gsub = string.gsub
local table_sort = table.sort
local real_clock, real_date, real_time = os.clock, os.date, os.time

unpack = unpack or rawget(_G, "unpack")

local honours_pairs = pairs(setmetatable({}, { __pairs = function()
  return true ---@diagnostic disable-line: return-type-mismatch
end })) == true

local PRIME = 2147483647 -- 2^31 - 1: products with 2^21 stay below 2^53
local NOW = 1700000000 -- seconds since 1970; the simulated clocks are near it
local HASHED_BYTES = 64 -- only this prefix of a key decides its order in pairs

-- ---- addresses --------------------------------------------------------------

-- Returns a function that assigns a random number to each table, function or
-- coroutine. The number stands in for the object's memory address.
local function new_numbers(generator)
  local numbers = setmetatable({}, { __mode = "k" })
  return function(object)
    local number = numbers[object]
    if not number then
      number = generator:draw()
      numbers[object] = number
    end
    return number
  end
end

-- ---- pairs and next ---------------------------------------------------------

-- Makes a function that hashes a key, differently for each seed.
local function new_rank(seed, number_of)
  local factor = floor(seed / 1024) % 1000003 + 1000000
  local first = seed % PRIME
  return function(key)
    local kind = type(key)
    local text = key
    if kind == "number" then
      text = string_format("%.14g", key)
    elseif kind == "boolean" then
      text = key and "true" or "false"
    elseif kind ~= "string" then
      return number_of(key)
    end
    local hash = first
    for at = 1, #text < HASHED_BYTES and #text or HASHED_BYTES do
      hash = (hash * 65599 + string_byte(text, at)) % PRIME
    end
    hash = (hash * factor + 12345) % PRIME
    return hash * factor % PRIME
  end
end

-- Makes a function that lists the keys of a table in the order of their hashes.
local function new_order(rank)
  return function(t)
    local keys, ranks = {}, {}
    for key in next, t do
      keys[#keys + 1] = key
      ranks[key] = rank(key)
    end
    table_sort(keys, function(a, b)
      return ranks[a] < ranks[b]
    end)
    return keys
  end
end

local function add_pairs(globals, order, collect)
  local walk = {}
  local function begin(t)
    walk.table, walk.keys, walk.at = t, order(t), 0
  end

  local function find(t, key)
    begin(t)
    for at = 1, #walk.keys do
      if rawequal(walk.keys[at], key) then
        walk.at = at
        return
      end
    end
    error("invalid key to 'next'", 3)
  end

  local function successor(keys, at, t)
    while true do
      at = at + 1
      local key = keys[at]
      if key == nil then
        return at
      end
      local value = rawget(t, key)
      if value ~= nil then
        return at, key, value
      end
    end
  end

  function globals.next(t, key)
    if type(t) ~= "table" then
      error("bad argument #1 to 'next' (table expected, got " .. type(t)
        .. ")", 2)
    elseif key == nil then
      if next(t) == nil then
        return nil
      end
      begin(t)
    elseif walk.table ~= t or not rawequal(walk.keys[walk.at], key) then
      find(t, key)
    end
    local found, value
    walk.at, found, value = successor(walk.keys, walk.at, t)
    return found, value
  end

  function globals.pairs(t)
    local meta = getmetatable(t)
    if type(t) ~= "table"
       or honours_pairs and type(meta) == "table" and meta.__pairs then
      return pairs(t)
    end
    collect()
    local keys, at = order(t), 0
    return function()
      local key, value
      at, key, value = successor(keys, at, t)
      return key, value
    end, t, nil
  end
end

-- ---- tostring and string.format ---------------------------------------------

local function add_text(globals, number_of)
  local function address(value)
    return string_format("0x%014x", number_of(value))
  end

  local function text(...)
    local value = ...
    if select("#", ...) == 0 then
      return tostring(...)
    end
    local kind, meta = type(value), getmetatable(value)
    if kind ~= "table" and kind ~= "function" and kind ~= "thread"
       or type(meta) == "table" and meta.__tostring then
      return tostring(value)
    end
    return kind .. ": " .. address(value)
  end

  globals.tostring = text
  globals.string.format = function(form, ...)
    local count, given = select("#", ...), { ... }
    local at = 0
    form = string_gsub(form, "%%([-+ #0-9.]*)(.)", function(width, kind)
      local value
      if kind == "%" then
        return nil
      end
      at = at + 1
      value = given[at]
      if kind == "p" and type(value) ~= "number" then
        given[at] = value == nil and "(null)" or address(value)
        return "%" .. width .. "s"
      elseif kind == "s" and type(value) ~= "string" and at <= count then
        given[at] = text(value)
      end
      return nil
    end)
    return string_format(form, unpack(given, 1, count))
  end
end

-- ---- clock, random numbers, memory ------------------------------------------

local function add_clock(globals, generator)
  local ahead = generator:number(3600) - 1800
  local ticks = generator:number(1000)
  local function now()
    ticks = ticks + 1
    return NOW + ahead + floor(ticks / 100)
  end
  local os = globals.os
  os.time = function(given)
    if given ~= nil then
      return real_time(given)
    end
    return now()
  end
  os.clock = real_clock and function()
    ticks = ticks + generator:number(10)
    return ticks / 1000
  end
  os.date = function(form, time)
    return real_date(form, time or now())
  end
end

local function add_random(globals, generator)
  local own = generator
  globals.math.randomseed = function(seed)
    own = random.new(floor(tonumber(seed) or generator:draw()))
  end
  globals.math.random = function(low, high)
    if low == nil then
      return own:draw() / PRIME
    elseif high == nil then
      low, high = 1, low
    end
    if low > high then
      error("bad argument #" .. (low == 1 and 1 or 2)
        .. " to 'random' (interval is empty)", 2)
    end
    return floor(low) + own:number(floor(high - low) + 1) - 1
  end
end

local function add_memory(globals, generator)
  globals.collectgarbage = function(what, ...)
    if what == "count" then
      return 100 + generator:number(100000) / 1024
    end
    return collectgarbage(what, ...)
  end
end

--- Makes garbage collection start at different moments for each seed.
---@param seed integer
function nondeterminism.collect(seed)
  local collect = collectgarbage ---@type fun(...: any)
  local percent = 101 + seed % 150
  if not pcall(collect, "param", "pause", percent) then -- before Lua 5.5
    collect("setpause", percent)
  end
end

--- Replaces the nondeterministic library functions with ones driven by 'seed'.
---@param globals table _G of a lua_State that belongs to one machine
---@param seed integer from 1, below 2^53
function nondeterminism.install(globals, seed)
  local generator = random.new(seed)
  local number_of = new_numbers(random.new(seed + 1))
  local moments = random.new(seed + 2)
  local function collect()
    if moments:number(8) == 1 then
      collectgarbage()
    end
  end
  nondeterminism.collect(seed)
  add_pairs(globals, new_order(new_rank(seed, number_of)), collect)
  add_text(globals, number_of)
  add_clock(globals, generator)
  add_random(globals, generator)
  add_memory(globals, generator)
end

return nondeterminism
