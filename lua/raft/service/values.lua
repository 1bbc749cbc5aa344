-- SPDX-License-Identifier: MIT
--
-- values.lua - checks the values that a service gets from its clients.

local null = require("raft").null
local ordered = require "raft.ordered"
local refuse = require("raft.service.running").refuse

local values = {}

local next, sub, tostring, type = ordered.next, string.sub, tostring, type

local UNITS = { us = 1, ms = 1e3, s = 1e6, min = 6e7, h = 36e8, d = 864e8 }
local TIME_MAX = 2 ^ 52 -- the sum of two times is exact on every Lua
local DEPTH_MAX = 32 -- leaves room for the tables of answers and snapshots

local function invalid(expected, value)
  local kind = type(value)
  refuse("invalid", "expected " .. expected .. ", got "
    .. (kind == "string" and #value <= 40 and '"' .. value .. '"'
      or (kind == "string" or kind == "table") and "a " .. kind
      or tostring(value)))
end

--- Converts a duration to microseconds, or refuses the call.
---@param duration string|number such as "30s", or microseconds
---@return integer
function values.duration(duration)
  local us = duration ---@type any
  if type(us) == "string" then
    local digits, unit = us:sub(1, 40):match "^(%d+%.?%d*)(%l+)$"
    us = UNITS[unit or ""] and tonumber(digits) * UNITS[unit]
  end
  if type(us) ~= "number" or not (us >= 0 and us < TIME_MAX) then
    invalid('a duration such as "30s", or microseconds', duration)
  end
  return math.floor(us + 0.5)
end

--- Returns a string, and refuses the call for any other value.
---@param value any
---@param noun string for the message: "name"
---@return string
function values.text(value, noun)
  if type(value) ~= "string" then
    invalid("a string as the " .. noun, value)
  end
  return value
end

--- Returns a whole number from 0, and refuses the call for any other value.
---@param value any
---@param noun string for the message: "count"
---@return integer
function values.whole(value, noun)
  if type(value) ~= "number" or value % 1 ~= 0 or value < 0
     or value >= TIME_MAX then
    invalid("a whole number as the " .. noun, value)
  end
  return math.floor(value)
end

--- Returns a table of options, and refuses the call if it has an unknown one.
---@param given any nil stands for no options
---@param known table<string, true>
---@return table options without those that are null
function values.options(given, known)
  local options = {}
  if given ~= nil and type(given) ~= "table" then
    invalid("a table", given)
  end
  for name, value in pairs(given or options) do
    if not known[name] then
      invalid("one of " .. table.concat(ordered.keys(known), ", "), name)
    elseif value ~= null then
      options[name] = value
    end
  end
  return options
end

local function size_of(value, depth)
  if type(value) ~= "table" or value == null then
    return 9 + (type(value) == "string" and #value or 0)
  elseif depth == DEPTH_MAX then
    refuse("too_large", "expected at most " .. DEPTH_MAX .. " nested tables")
  end
  local size = 5
  for key, inner in pairs(value) do
    size = size + size_of(key, depth + 1) + size_of(inner, depth + 1)
  end
  return size
end

--- Returns an upper bound for the bytes of an encoded value. Refuses the call
-- if the value is nested too deeply to be stored and returned.
---@param value any
---@return integer
function values.size(value)
  return size_of(value, 0)
end

--- Returns a whole number as text that sorts like the number. The sandbox's
-- string.format would take several times as long.
---@param number number
---@return string
function values.sortable(number)
  return sub("000000000000000" .. tostring(number), -16)
end

--- Returns the first key of a compact map that is longer than 'prefix' and
-- begins with it, and its value.
---@param map table
---@param prefix string
---@return string? key
---@return any value
function values.first(map, prefix)
  local key, value = next(map, prefix)
  if key and sub(key, 1, #prefix) == prefix then
    return key, value
  end
end

return values
