-- SPDX-License-Identifier: MIT
--
-- beginning.lua - takes back what the first init has changed in the variables
-- and tables of the files. A restore runs init again, and a member would stop
-- if that failed because it found other values than the first.

local ranks = require "raft.machine.links.ranks"

local beginning = {}

local next, rawget, rawset = next, rawget, rawset
local getupvalue, setupvalue = debug.getupvalue, debug.setupvalue
local getmetatable, setmetatable = debug.getmetatable, debug.setmetatable
local compact = package.loaded["raft.compact"]

--- A variable, a field, or the metatable of a table.
---@class raft.machine.FirstValue
---@field user function? that has the variable
---@field number integer? of that upvalue
---@field table table?
---@field key any nil stands for the metatable
---@field value any
---@field map { text: string }? in place of a value: a compact map, encoded

---@class raft.machine.Beginning
---@field links raft.machine.Links
---@field places raft.machine.FirstValue[]
---@field orders table<table, any[]> the keys with a rank, of tables with any
---@field copies table<table, table> of the tables, until init has returned
---@field maps table<userdata, { text: string }> likewise
local Beginning = {}
Beginning.__index = Beginning

local function note_map(self, value)
  if compact.is_compact(value) and not self.maps[value] then
    local _, text = assert(self.links.host.encode(value))
    self.maps[value] = { text = text }
  end
end

--- Notes all values, before the first init.
---@param definitions raft.machine.Definitions
---@param links raft.machine.Links
---@return raft.machine.Beginning
function beginning.new(definitions, links)
  local self = { links = links, places = {}, copies = {}, maps = {},
    orders = {} }
  for _, fn in ipairs(definitions.functions) do
    for number = 1, debug.getinfo(fn, "u").nups do
      local _, value = getupvalue(fn, number)
      table.insert(self.places, { user = fn, number = number, value = value })
      note_map(self, value)
    end
  end
  for _, entry in next, definitions.tables do
    local t, copy = entry.table, {}
    for key, value in next, t do
      copy[key] = value
      note_map(self, value)
    end
    self.copies[t] = copy
    local order = ranks.keys(t)
    if order[1] then
      self.orders[t] = order
    end
    table.insert(self.places, { table = t, value = getmetatable(t) })
  end
  setmetatable(self, Beginning)
  return self
end

local function value_at(place)
  if place.user then
    return (select(2, getupvalue(place.user, place.number)))
  end
  return getmetatable(place.table)
end

--- Keeps only what init has changed, and the compact maps, which no reset
--- covers. Call it after the first init.
---@param names table<any, string> of the definitions
function Beginning:keep_changes(names)
  local changed, is_identical = {}, self.links.is_identical
  local function differs(old, new)
    return self.maps[old] or not is_identical(old, new)
  end
  for _, place in ipairs(self.places) do
    if differs(place.value, value_at(place)) then
      table.insert(changed, place)
    end
  end
  for t, copy in next, self.copies do
    for key, value in next, copy do
      if differs(value, rawget(t, key)) then
        table.insert(changed, { table = t, key = key, value = value })
      end
    end
    for key in next, t do
      -- Variables:reset removes a key that is a table of the first instance.
      if copy[key] == nil and (type(key) ~= "table" or names[key]) then
        table.insert(changed, { table = t, key = key })
      end
    end
  end
  for _, place in ipairs(changed) do
    place.map = self.maps[place.value]
    if place.map then
      place.value = nil -- commands may let that map grow, and then drop it
    end
  end
  self.places, self.copies, self.maps = changed, {}, {}
end

local function value_for(self, place, maps)
  if place.map and not maps[place.map] then
    local _, contents = assert(self.links.host.decode(place.map.text))
    maps[place.map] = compact.new(contents)
  end
  return maps[place.map] or place.value
end

local function put(place, value)
  if place.user then
    setupvalue(place.user, place.number, value)
  elseif place.key ~= nil then
    rawset(place.table, place.key, value)
  else
    setmetatable(place.table, value)
  end
end

--- Gives those places their values again.
function Beginning:put_back()
  local maps = {}
  for _, place in ipairs(self.places) do
    put(place, value_for(self, place, maps))
  end
  for t, order in next, self.orders do
    ranks.append_all(t, order)
  end
end

return beginning
