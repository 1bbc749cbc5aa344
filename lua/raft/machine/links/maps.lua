-- SPDX-License-Identifier: MIT
--
-- maps.lua - keeps the compact maps of a service compact during an upgrade.
--
-- The places of the maps come from init, and not from the old state: a map that
-- a command has made is a plain table on a member that has restarted since.

local walk = require "raft.machine.links.walk"

local maps = {}

local compact = package.loaded["raft.compact"]

--- Puts a compact map at each place of a pattern for decoding an image.
---@param pattern table
---@param places (string|integer)[][]
function maps.mark(pattern, places)
  local map = compact.new {}
  for _, keys in ipairs(places) do
    local t = pattern
    for i = 1, #keys - 1 do
      if type(t[keys[i]]) ~= "table" then
        t[keys[i]] = {}
      end
      t = t[keys[i]]
    end
    t[keys[#keys]] = map
  end
end

-- This leaves garbage, which Lua 5.1 would not collect at the memory limit.
local function plain_copy(map, host)
  local plain = {}
  for key, value in compact.next, map do
    if type(value) == "table" then
      value = host.restored_copy(value)
    end
    plain[key] = value
  end
  return plain
end

--- Makes a plain table of each compact map that a restart would make one of.
---@param instance table
---@param expected table<userdata, true> the maps at the places of init
---@param host table
---@param ends table<table, any>? as for walk.tables
---@param variables raft.machine.Changes? they may share a map with the state
function maps.unpack_others(instance, expected, host, ends, variables)
  local places = {}
  local is_done = setmetatable({ [instance] = true }, { __index = ends })
  host.call_unlimited(walk.tables, instance, function(place, first)
    if variables then
      is_done[place.value] = true
    end
    if first then
      places[place.value] = nil -- a snapshot marks a shared map as compact
    elseif type(place.value) == "userdata" and not expected[place.value] then
      places[place.value] = place
    end
  end, ends)
  if variables then
    host.call_unlimited(walk.tables, variables, function(place)
      places[place.value] = nil
    end, is_done)
  end
  for map, place in next, places do
    rawset(place.parent.value, place.key,
      host.call_unlimited(plain_copy, map, host))
  end
end

-- Returns the compact map at this place. It converts a plain table first.
local function fit_place(image, keys, host, ends)
  local holder = image ---@type any
  for at = 1, #keys - 1 do
    holder = type(holder) == "table" and rawget(holder, keys[at])
  end
  if type(holder) ~= "table" or ends[holder] then
    return nil
  end
  local value = rawget(holder, keys[#keys])
  if type(value) == "table" and host.hash_value(value) then
    value = compact.new(value)
    rawset(holder, keys[#keys], value)
  end
  return compact.is_compact(value) and value or nil
end

--- Makes a compact map of each plain table at these places of an image.
---@param image table
---@param places (string|integer)[][]
---@param host table
---@param ends table<table, any> tables in the image that must stay as they are
function maps.fit_places(image, places, host, ends)
  for _, keys in ipairs(places) do
    fit_place(image, keys, host, ends)
  end
end

--- Gives an image the compact maps that it would have got from the decoder, if
--- that had followed the pattern.
---@param image table
---@param pattern any
---@param host table
---@param ends table<table, any> tables in the image that must stay as they are
---@param variables raft.machine.Changes? those that have come with the image
function maps.fit(image, pattern, host, ends, variables)
  local expected = {}
  local function fit(place)
    if type(place.value) == "table" then
      return
    end
    local map = fit_place(image, walk.keys_to(place), host, ends)
    if map then
      expected[map] = true
    end
  end
  if type(pattern) == "table" then
    walk.tables(pattern, fit)
  end
  maps.unpack_others(image, expected, host, ends, variables)
end

return maps
