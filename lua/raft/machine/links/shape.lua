-- SPDX-License-Identifier: MIT
--
-- shape.lua - finds what a state loses on its way to another Lua state, apart
-- from values: tables that are the same one, metatables and constants.
--
-- The shape of the old state is a list of facts, with one sample for each group
-- of similar places. The new state is then searched at these places. If it has
-- nothing alike there, restore() or migrate() has moved things, and the fact
-- counts as kept.

local walk = require "raft.machine.links.walk"

local shape = {}

local ipairs, rawequal, type = ipairs, rawequal, type
local getmetatable, registry = debug.getmetatable, debug.getregistry()
local format = string.format

local FACTS_MAX = 100
local DEPTH_MAX = 64 -- the paths within a long linked list would take hours

---@class raft.machine.Fact
---@field keys (string|integer)[] the place
---@field first (string|integer)[]? an earlier place of the same table
---@field constant string? the name of the table; with neither: a metatable
---@field count integer the places of its group

--- Returns whether a value has a metatable that the machine has set.
---@param value any
---@return boolean
function shape.has_metatable(value)
  local meta = getmetatable(value)
  return type(value) == "table" and meta ~= nil
    and not rawequal(meta, registry["raft.map"])
end

-- The last key, and all after the second, tend to be ids.
local function group_of(keys)
  local field = walk.step(keys[1] or "")
  if keys[3] and type(keys[2]) == "string" then
    field = field .. walk.step(keys[2])
  end
  return format("%s %d ", field, #keys)
end

--- Returns the shape of a state.
---@param state table
---@param constants table<table, string>
---@return raft.machine.Fact[]
function shape.of(state, constants)
  local facts, groups = {}, {}
  local function add(group, fact)
    if groups[group] then
      groups[group].count = groups[group].count + 1
    elseif #facts < FACTS_MAX then
      facts[#facts + 1], groups[group], fact.count = fact, fact, 1
    end
  end
  walk.tables(state, function(place, first)
    local name = constants[place.value]
    if place.depth > DEPTH_MAX then
      return true
    elseif name and not constants[place.parent.value] then
      add(name, { keys = walk.keys_to(place), constant = name })
    elseif first then
      local keys, others = walk.keys_to(place), walk.keys_to(first)
      add(group_of(keys) .. group_of(others), { keys = keys, first = others })
    elseif shape.has_metatable(place.value) then
      local keys = walk.keys_to(place)
      add(group_of(keys), { keys = keys })
    end
  end)
  return facts
end

-- A migrate that replaces a record under one of its keys leaves the old record
-- under the other. One that only moves records still shares each of them.
local function is_either_shared(state, a, b)
  return walk.tables(state, function(place, first)
    return first and (rawequal(place.value, a) or rawequal(place.value, b))
  end)
end

---@param fact raft.machine.Fact
---@return string? loss
local function loss_of(fact, state, constants, hash)
  local value, path = walk.follow(state, fact.keys), walk.path(fact.keys)
  if type(value) ~= "table" then
    return nil
  elseif fact.first then
    local other = walk.follow(state, fact.first)
    if type(other) == "table" and not rawequal(value, other)
       and (hash(value) == hash(other)
            or not is_either_shared(state, value, other)) then
      return format("%s and %s are one table, and become two",
        walk.path(fact.first), path)
    end
  elseif fact.constant then
    if not constants[value] then
      return format("%s is the constant %s, and becomes a copy of it", path,
        fact.constant)
    end
  elseif not shape.has_metatable(value) then
    return path .. " loses its metatable"
  end
  return nil
end

--- Returns a sentence for each fact of a shape that a state has lost.
---@param facts raft.machine.Fact[]
---@param state table
---@param constants table<table, string>
---@param hash fun(value: any): string? of the value alone
---@return { text: string, count: integer }[]
function shape.lost(facts, state, constants, hash)
  local losses = {}
  for _, fact in ipairs(facts) do
    local text = loss_of(fact, state, constants, hash)
    if text then
      losses[#losses + 1] = { text = text, count = fact.count }
    end
  end
  return losses
end

return shape
