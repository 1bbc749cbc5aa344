-- SPDX-License-Identifier: MIT
--
-- shown.lua - makes the shown form of a value: a copy that can always be
-- encoded, and that JSON can hold without a lie.
--
--   a cut table                       has the key "$more": the keys left out
--   a function                        { ["$function"] = "shop.lua:12" }
--   a table that contains itself      { ["$cycle"] = 2 }: so many levels up
--   another userdata, a coroutine     { ["$type"] = "thread" }
--   a key such as 1.5 or true         "[1.5]", "[true]", as in a path
--   a string key that is not UTF-8, or could be taken for one of these
--                                     '["$more"]', as in a path
--
-- A large copy comes in pages. A table that goes on in a later page has the key
-- "$rest", with the number to give to shown.rest. "$list" marks it as a list.
--
-- This module also runs in the Lua state of a machine. It calls no metamethod
-- of the machine's tables.

local ordered = require "raft.ordered"
local path = require "raft.internal.member.state.path"
local printable = require "raft.internal.support.printable"
local records = require "raft.internal.member.state.records"
local tables = require "raft.internal.support.tables"

local shown = {}

local compact = package.loaded["raft.compact"] -- only in the state of a machine
local find = string.find

shown.MORE, shown.REST, shown.IS_LIST = "$more", "$rest", "$list"
shown.WIDTH = 60 -- a table whose text is no longer than this gets one line
-- A page ends after this weight, which is at most the length of its text.
local PAGE_WEIGHT, PAIR_WEIGHT = 100000, 3
local FLAT_KEYS = 32 -- a table with more is copied, and can end a page
local DEPTH = 64 -- levels of nested tables, as in core/wire/value.h
local INNER_KEYS = 20 -- shown of each table within a table that is cut
local COMPARED_BYTES = 300 -- a longer table shows only the keys that differ
-- A table is shown at each of its places, of which there may be exponentially
-- many. So many places are allowed, and so many more for each distinct table.
local PLACES, PLACES_PER_TABLE = 100000, 20
local HAS_ORDER = { number = true, string = true, boolean = true }

--- Returns whether a value is a table or a compact map.
---@param value any
---@return boolean
function shown.is_table(value)
  return type(value) == "table" or compact ~= nil and compact.is_compact(value)
end

--- Reads a key of a table, a compact map or a view.
---@param from any
---@param key any
---@return any
function shown.get(from, key)
  if records.is_view(from) then
    return from:get(key)
  elseif type(from) == "table" then
    return rawget(from, key)
  end
  return from[key]
end

-- Keys without an order, such as tables, come last.
local function keys_of(value)
  local others, with_order = {}, value
  for key in next, value do
    if not HAS_ORDER[type(key)] then
      others[#others + 1] = key
    end
  end
  if others[1] then
    with_order = {}
    for key in next, value do
      with_order[key] = HAS_ORDER[type(key)]
    end
  end
  return tables.append(ordered.keys(with_order), others)
end

--- Iterates over a table, a compact map or a view, in the order of the keys.
---@param value any
---@return fun(): any, any
function shown.pairs(value)
  if records.is_view(value) then
    return value:pairs()
  end
  local keys, at = type(value) == "table" and keys_of(value), 0
  local key, inner
  return function()
    if keys then
      at = at + 1
      key, inner = keys[at], rawget(value, keys[at])
    else
      key, inner = ordered.next(value, key)
    end
    return key, inner
  end
end

local function count_of(value)
  return records.is_view(value) and value:count() or ordered.count(value)
end

local function is_list(value)
  if records.is_view(value) and value.is_flat then
    return true
  end
  local count = 0
  for key in shown.pairs(value) do
    count = count + 1
    if key ~= count then
      return false
    end
  end
  return true
end

local function is_utf8(text)
  if not text:find "[\128-\255]" then
    return true
  end
  text = text:gsub("%c", " ")
  return printable.text(text) == text
end

-- Returns what stands for a key. 'position' tells keys without an order apart.
local function name_of(key, position)
  if not HAS_ORDER[type(key)] then
    return string.format("[%s %d]", type(key), position)
  elseif type(key) == "number" and key % 1 == 0 and math.abs(key) < 2 ^ 53 then
    return key
  elseif type(key) == "string" and not key:find "^[%[$]" and is_utf8(key) then
    return key
  end
  return path.bracketed(key)
end

-- Compares two decoded values.
local function is_same(first, other)
  if type(first) ~= "table" or type(other) ~= "table" then
    return first == other or first ~= first and other ~= other
  end
  for key, value in next, first do
    if not is_same(value, other[key]) then
      return false
    end
  end
  for key in next, other do
    if first[key] == nil then
      return false
    end
  end
  return true
end

shown.is_same = is_same

-- A change is hard to find in two long values, even if they have few keys.
local function is_long(walk, value, limit, other)
  return limit < math.huge and type(other) == "table"
    and #select(2, assert(walk.host.encode(value))) > COMPARED_BYTES
end

local function is_scalar(walk, value)
  return value == nil or HAS_ORDER[type(value)]
    or rawequal(value, walk.host.null)
end

local copy

-- The tables that go on in a later page, by their numbers.
local rests, last_rest = {}, 0

---@class raft.state.Copying
---@field value any a table, a compact map or a view
---@field step fun(): any, any returns its next pair
---@field position integer how many pairs were taken
---@field most integer? set if the table is cut: how many pairs to take
---@field limit number for the tables within
---@field other any
---@field depth integer
---@field depths table? set if it goes on in a later page: those of that walk

-- A page does not end in a table that may fit a line. Nor does it end while it
-- mostly repeats tables, or the limit on places would never be reached.
local function ends_page(walk, at, weight_before)
  return walk.has_pages and walk.weight > PAGE_WEIGHT
    and walk.weight - weight_before > shown.WIDTH and walk.places >= PLACES
    and not at.most and at.depth < DEPTH
end

local function postpone(walk, at, result)
  if not at.depths then
    at.depths, result[shown.IS_LIST] = {}, is_list(at.value)
    for value, depth in next, walk.depths do
      at.depths[value] = depth
    end
  end
  last_rest = last_rest + 1
  rests[last_rest], result[shown.REST] = at, last_rest
end

local function length_of(value)
  return type(value) == "string" and #value or 0
end

-- Of a table that is cut, this copies the first keys, or else the first ones
-- whose values differ in 'other'.
---@param at raft.state.Copying
local function copy_pairs(walk, at)
  local result, copied, weight_before = {}, 0, walk.weight
  local other = type(at.other) == "table" and at.other or nil
  for key, inner in at.step do
    if not (at.most and other and is_same(inner, other[key])) then
      at.position = at.position + 1
      if at.depth < DEPTH or is_scalar(walk, inner) then
        local name = walk.is_shown and key or name_of(key, at.position)
        result[name] = copy(walk, inner, at.limit, other and other[key],
          at.depth + 1)
        copied = copied + 1
      end
      walk.weight = walk.weight + PAIR_WEIGHT + length_of(key)
        + length_of(inner)
    end
    if at.position == at.most then
      break
    elseif ends_page(walk, at, weight_before) then
      postpone(walk, at, result)
      break
    end
  end
  return result, copied
end

-- Most records are their own shown form, which is much faster than a copy.
-- Returns the weight of such a table.
local function weight_if_flat(value, limit)
  local meta, weight = getmetatable(value), 0
  if type(value) ~= "table" or meta ~= nil and meta ~= "raft.map" then
    return nil
  end
  for key, inner in next, value do
    limit = limit - 1
    if limit < 0 or type(key) ~= "string" or find(key, "[^a-zA-Z0-9_]")
       or not HAS_ORDER[type(inner)] then
      return nil
    end
    weight = weight + PAIR_WEIGHT + #key + length_of(inner)
  end
  return weight
end

local function copy_table(walk, value, limit, other, depth)
  local hidden = walk.hidden[value]
  local weight = not (other or hidden)
    and weight_if_flat(value, math.min(limit, FLAT_KEYS))
  if weight then
    walk.weight = walk.weight + weight
    return value
  end
  local at = { value = value, step = shown.pairs(value), position = 0,
    limit = limit, other = other, depth = depth }
  local count = limit < math.huge and count_of(value) or 0
  if count > limit or is_long(walk, value, limit, other) then
    at.most, at.limit = limit, math.min(limit, INNER_KEYS)
  end
  local result, copied = copy_pairs(walk, at)
  local left = (at.most and count or at.position) - copied + (hidden or 0)
  if left > 0 then
    result[shown.MORE], walk.cut = left, walk.cut + 1
  elseif copied == 0 and (getmetatable(value) == "raft.map"
     or records.is_view(value)) then
    return walk.host.map {}
  end
  return result
end

function copy(walk, value, limit, other, depth)
  if is_scalar(walk, value) then
    return value
  elseif type(value) == "function" then
    local info = debug.getinfo(value, "S")
    return { ["$function"] = info.short_src .. ":" .. info.linedefined }
  elseif not shown.is_table(value) then
    return { ["$type"] = type(value) }
  elseif walk.depths[value] then
    return { ["$cycle"] = depth - walk.depths[value] }
  end
  if not walk.seen[value] then
    walk.seen[value], walk.places = true, walk.places + PLACES_PER_TABLE
  end
  walk.places = walk.places - 1
  if walk.places < 0 then
    error("this part of the state holds the same tables at too many places to"
      .. " be shown; name a smaller part", 0)
  end
  walk.depths[value] = depth
  local made = copy_table(walk, value, limit, other, depth)
  walk.depths[value] = nil
  return made
end

---@class raft.state.Showing
---@field limit integer? the most keys of a table; default: all
---@field other any? a decoded value, as 'value' must be then. Of a table that
--- is cut, only keys are shown whose values differ in 'other'.
---@field is_shown boolean? the value has the shown form, and is only to be cut
---@field has_pages boolean? returns only the first page
---@field hidden table<table, integer>? how many keys a table already lacks

local function new_walk(host, how, depths)
  return { host = host, is_shown = how.is_shown, has_pages = how.has_pages,
    hidden = how.hidden or {},
    depths = depths, cut = 0, seen = {}, places = PLACES, weight = 0 }
end

--- Returns the shown form of a value.
---@param host table null, map and encode of this Lua state
---@param value any
---@param how raft.state.Showing
---@return any copy
---@return integer cut how many tables were cut
function shown.of(host, value, how)
  local walk = new_walk(host, how, {})
  local made = copy(walk, value, how.limit or math.huge, how.other, 1)
  return made, walk.cut
end

--- Returns the next pairs of a table. The state must not have changed.
---@param host table
---@param number integer the value of "$rest"
---@return table copy
---@return integer cut
function shown.rest(host, number)
  local at = rests[number]
  local walk = new_walk(host, { has_pages = true }, at.depths)
  rests[number] = nil
  local made = copy_pairs(walk, at)
  return made, walk.cut
end

return shown
