-- SPDX-License-Identifier: MIT
--
-- shape.lua - finds what a state loses on its way to another Lua state, apart
-- from values: tables that are the same one, metatables, functions and
-- constants.
--
-- The shape of the old state is a list of facts, with one sample for each group
-- of similar places. The new state is then searched at these places. If it has
-- nothing alike there, restore() or migrate() has moved things, and the fact
-- counts as kept. Objects, functions and constants are also counted, since one
-- sample cannot speak for all places.

local walk = require "raft.machine.links.walk"

local shape = {}

local ipairs, rawequal, type = ipairs, rawequal, type
local getmetatable, registry = debug.getmetatable, debug.getregistry()
local format = string.format

local FACTS_MAX = 100
local DEPTH_MAX = 64 -- the paths within a long linked list would take hours
local COLLECTION = "raft.records" -- that class is not the user's to keep
local FEWER = {
  class = "%s has a metatable, and it or another such table loses that, or is"
    .. " removed",
  constant = "%s is a constant, and it or another becomes a copy, or is"
    .. " removed",
  ["function"] = "%s is a function, and it or another becomes nil, or is"
    .. " removed",
}

---@class raft.machine.Fact
---@field keys (string|integer)[] the place
---@field first (string|integer)[]? an earlier place of the same table
---@field constant string? the name of the table
---@field name string? that of the class or the function
---@field kind "split"|"constant"|"class"|"function" what its loss is called
---@field is_saved boolean? a restart keeps it, so it is no part of a cache
---@field count integer the places of its group

---@class raft.machine.Loss
---@field kind string? that of its fact
---@field field string|integer|nil that leads to it, unless it is a split
---@field constant string? that of its fact
---@field text string
---@field count integer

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
  local links, facts, groups = registry["raft.links"], {}, {}
  local whole = links.whole and links.whole.keeps_all and links.whole or nil
  local function add(group, fact)
    if groups[group] then
      groups[group].count = groups[group].count + 1
    elseif #facts < FACTS_MAX then
      facts[#facts + 1], groups[group], fact.count = fact, fact, 1
      fact.is_saved = whole ~= nil or links.is_standard
    end
  end
  local function add_functions(place)
    ---@cast whole raft.machine.Whole
    for _, key in ipairs(walk.keys(place.value)) do
      local name = whole.names[rawget(place.value, key)]
      if name and type(rawget(place.value, key)) == "function"
         and (place.parent or not (whole.methods[key] or whole.supplied[key]))
      then
        local keys = walk.keys_to(place)
        table.insert(keys, key)
        add(group_of(keys) .. name, { keys = keys, kind = "function",
          name = name })
      end
    end
  end
  if whole then
    add_functions { value = state }
  end
  walk.tables(state, function(place, first)
    local value, name = place.value, constants[place.value]
    if place.depth > DEPTH_MAX then
      return true
    elseif name and not constants[place.parent.value] then
      add(name, { keys = walk.keys_to(place), constant = name,
        kind = "constant" })
    elseif first then
      local keys, others = walk.keys_to(place), walk.keys_to(first)
      add(group_of(keys) .. group_of(others),
        { keys = keys, first = others, kind = "split" })
    elseif not name and type(value) == "table" then
      local class = links.class_names[getmetatable(value)]
      if shape.has_metatable(value) and class ~= COLLECTION then
        local keys = walk.keys_to(place)
        add(group_of(keys) .. (class or ""),
          { keys = keys, kind = "class",
            name = links.constant_names[getmetatable(value)] })
      end
      if whole then
        add_functions(place)
      end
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

local function holder_of(state, keys)
  local way = {}
  for i = 1, #keys - 1 do
    way[i] = keys[i]
  end
  return walk.follow(state, way)
end

---@param fact raft.machine.Fact
---@return string? loss
local function loss_of(fact, state, constants, hash)
  local value, path = walk.follow(state, fact.keys), walk.path(fact.keys)
  if fact.kind == "function" then
    local holder = holder_of(state, fact.keys)
    if value == nil and type(holder) == "table" then
      return path .. " is a function, and becomes nil"
    end
  elseif type(value) ~= "table" then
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

-- Returns the number of places of each kind: in all, and by its field.
local function count_places(facts)
  local counts = {}
  for _, fact in ipairs(facts) do
    local of_kind = counts[fact.kind] or { all = 0, by_field = {} }
    counts[fact.kind], of_kind.all = of_kind, of_kind.all + fact.count
    of_kind.by_field[fact.keys[1]]
      = (of_kind.by_field[fact.keys[1]] or 0) + fact.count
  end
  return setmetatable(counts,
    { __index = function() return { all = 0, by_field = {} } end })
end

--- Describes each fact of a shape that a state has lost.
---@param facts raft.machine.Fact[]
---@param state table
---@param constants table<table, string>
---@param hash fun(value: any): string? of the value alone
---@return raft.machine.Loss[]
function shape.lost(facts, state, constants, hash)
  local new_facts = facts[1] and shape.of(state, constants) or {}
  local old, new, losses = count_places(facts), count_places(new_facts), {}
  local texts, is_explained = {}, {} -- the latter by kind and field
  for at, fact in ipairs(facts) do
    texts[at] = loss_of(fact, state, constants, hash)
    if texts[at] then
      is_explained[fact.kind .. fact.keys[1]] = true
    end
  end
  for at, fact in ipairs(facts) do
    local kind, field, text = fact.kind, fact.keys[1], texts[at]
    if FEWER[kind] and #new_facts < FACTS_MAX then
      if (new[kind].by_field[field] or 0) >= old[kind].by_field[field] then
        text = nil -- it has moved within its field
      elseif fact.is_saved and new[kind].all < old[kind].all
         and not is_explained[kind .. field] then
        is_explained[kind .. field] = true
        text = format(FEWER[kind], walk.path(fact.keys))
      end
    end
    if text then
      losses[#losses + 1] = { text = text, count = fact.count, kind = kind,
        field = not fact.first and field or nil, constant = fact.constant }
    end
  end
  return losses
end

return shape
