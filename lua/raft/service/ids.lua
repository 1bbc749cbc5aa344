-- SPDX-License-Identifier: MIT
--
-- ids.lua - names a timer by its kind and key.
--
-- Stored ids have the text of tostring, which rounds a fraction to 14 digits.
-- So a timer gets that id, unless a timer with another number already has it.
-- Only then are all digits added.

local ids = {}

local format, tostring, type = string.format, tostring, type

local EXACT = 2 ^ 53 -- tostring keeps all digits of smaller integers

--- Returns the id that a timer has, or would get.
---@param all raft.service.Timers
---@param kind string
---@param key string|number|false
---@param taken string? the id of the running timer, which has no place
---@param taken_key any its key
---@param will_store boolean? the caller is about to set this timer
---@return string
function ids.of(all, kind, key, taken, taken_key, will_store)
  local key_type = type(key)
  if key_type == "string" then
    return kind .. "\0string" .. key
  end
  local id = kind .. "\0" .. key_type .. tostring(key)
  if key_type ~= "number" or key ~= key or not all.has_fractions
     and key % 1 == 0 and key < EXACT and key > -EXACT then
    return id
  elseif will_store then
    all.has_fractions = true -- from now on, an integer may find its id in use
  end
  local long_id = id .. " " .. format("%.17g", key + 0.0)
  local unstarted, place, holder = all.unstarted or {}, all.places[id], key
  if unstarted[id] then
    holder = unstarted[id][2]
  elseif place then
    holder = all.due[place][2]
  elseif id == taken then
    holder = taken_key
  end
  if holder ~= key or long_id == taken or all.places[long_id]
     or unstarted[long_id] then
    return long_id
  end
  return id
end

return ids
