-- SPDX-License-Identifier: MIT
--
-- large.lua - follows large compact maps and collections from entry to entry,
-- without copying them.
--
-- large.replace runs in the Lua state of a machine. It puts a hash in the place
-- of each large map, and compares the map with a copy-on-write copy from its
-- previous call. large.fill runs in the tool. It replaces those hashes by
-- tables that have only the keys that differ.

local ordered = require "raft.ordered"
local path = require "raft.internal.member.state.path"
local records = require "raft.internal.member.state.records"
local shown = require "raft.internal.member.state.shown"

local large = {}

local LEAST_KEYS = 10000 -- a map with fewer is copied
-- Bound the search for maps, which are near the top of a state.
local DEPTH, WIDTH = 3, 100

---@class raft.state.Large
---@field keys any[] the path from the value to the map
---@field name string that path as text
---@field count integer of the map's keys, or of the collection's records
---@field fields string[]? the key of a collection
---@field differences { key: any, old: string?, new: string? }[]? the first ones
--- since the previous call, with encoded values; nil: they are not known

local frozen = {} -- by the name of a map

local function is_large(value)
  return type(value) ~= "table" and shown.is_table(value)
    and ordered.count(value) >= LEAST_KEYS
end

local function note(search, map, keys, fields)
  local steps = {}
  for i, key in ipairs(keys) do
    steps[i] = { key }
  end
  local name = path.text(steps, #steps)
  local copy, hash = search.host.freeze(map)
  search.frozen[name] = copy
  table.insert(search.matches, { keys = keys, name = name, fields = fields,
    count = ordered.count(map),
    differences = frozen[name] and search.host.compare(frozen[name], copy) })
  return hash
end

local function copy_of(from)
  local made = {}
  for key, value in next, from do
    made[key] = value
  end
  return made
end

local function replace(search, value, keys)
  if records.is_view(value) then
    local collection = value.collection
    if value.prefix[1] ~= nil or not is_large(collection.rows) then
      return records.whole(value, search.host.map)
    end
    return note(search, collection.rows, keys, collection.key.fields)
  elseif is_large(value) then
    return note(search, value, keys)
  elseif type(value) ~= "table" then
    return value
  end
  local is_searched = #keys < DEPTH and ordered.count(value) <= WIDTH
  if keys[1] and not is_searched then
    return value -- views are only at the top
  end
  local copy = value
  for key, inner in next, value do
    if records.is_view(inner) or is_searched and shown.is_table(inner)
       and (type(key) == "string" or type(key) == "number") then
      local longer = copy_of(keys)
      longer[#longer + 1] = key
      local new = replace(search, inner, longer)
      if not rawequal(new, inner) then
        copy = rawequal(copy, value) and copy_of(value) or copy
        copy[key] = new
      end
    end
  end
  return copy
end

--- Returns a value without its large maps. The value itself is not changed.
---@param host table of this Lua state
---@param value any may have views of collections
---@return any replaced
---@return raft.state.Large[] found
function large.replace(host, value)
  local search = { host = host, matches = {}, frozen = {} }
  local replaced = replace(search, value, {})
  frozen = search.frozen
  return replaced, search.matches
end

local function by_name(list)
  local found = {}
  for _, one in ipairs(list or {}) do
    found[one.name] = one
  end
  return found
end

-- Returns the differing pairs of one side, and how many those are.
---@param map raft.state.Large
---@param side "old"|"new"
local function pairs_of(host, map, side)
  local copy, count = {}, 0
  for _, difference in ipairs(map.differences or {}) do
    if difference[side] then
      local value = select(2, assert(host.decode(difference[side])))
      local into, key = copy, difference.key
      for i, field in ipairs(map.fields or {}) do
        if i > 1 then
          into[key] = into[key] or {}
          into = into[key]
        end
        key = value[field]
      end
      into[key], count = value == nil and host.null or value, count + 1
    end
  end
  return copy, count
end

-- Returns the table that has the place of a map, and its key there.
local function place_of(change, field, keys)
  local holder, key = change, field
  for _, inner in ipairs(keys) do
    holder, key = holder[key], inner
    if type(holder) ~= "table" then
      return {}, key
    end
  end
  return holder, key
end

--- Puts the differing keys in the place of each large map. If those are not
--- known, neither side of the change gets any key.
---@param host table decode and null
---@param change { before: any, after: any }
---@param old raft.state.Large[]? those of 'before'
---@param new raft.state.Large[]? those of 'after'
---@return table<table, integer> hidden how many keys each new table lacks
function large.fill(host, change, old, new)
  local hidden, maps = {}, { old = by_name(old), new = by_name(new) }
  for side, field in pairs { old = "before", new = "after" } do
    for _, list in ipairs { old or {}, new or {} } do
      for _, map in ipairs(list) do
        local holder, key = place_of(change, field, map.keys)
        local own, value = maps[side][map.name], holder[key]
        if own and type(value) == "string" then
          local made, count = pairs_of(host, maps.new[map.name] or {}, side)
          holder[key], hidden[made] = made, own.count - count
        elseif type(value) == "table" and not hidden[value] then
          holder[key] = {}
          hidden[holder[key]] = ordered.count(value)
        end
      end
    end
  end
  return hidden
end

return large
