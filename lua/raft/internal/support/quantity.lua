-- SPDX-License-Identifier: MIT
--
-- quantity.lua - converts durations such as "150ms" and sizes such as "64MiB"
-- to microseconds and bytes, and back.
--
-- A duration other than "0" needs a unit. "64MB" is refused, since it may mean
-- a power of 1000 or of 1024.

local messages = require "raft.internal.support.messages"
local units = require "raft.service.units"

local quantity = {}

quantity.MAX = 2 ^ 53 - 1 -- integers up to this are exact in every Lua

local expected = messages.expected

local DURATIONS, SIZES = units.DURATIONS, units.SIZES

local function with_unit(value, factors)
  local number = units.read(value, factors)
  if number and number <= quantity.MAX then
    return number
  end
end

--- Parses a duration into microseconds: "150ms" -> 150000. The units are us,
-- ms, s, min, h and d.
---@param value any
---@return integer? microseconds
---@return string? message
function quantity.duration(value)
  local number = value == "0" and 0 or with_unit(value, DURATIONS)
  if not number then
    return expected('a duration such as "150ms", "5s" or "2min"', value)
  end
  return number
end

--- Parses a size into bytes: "64MiB" -> 67108864. The units are B, KiB, MiB,
-- GiB and TiB, powers of 1024.
---@param value any a number without a unit is a number of bytes
---@return integer? bytes
---@return string? message
function quantity.size(value)
  local number = with_unit(value, SIZES)
  if type(value) == "number" and value >= 0 and value % 1 == 0
     and value <= quantity.MAX then
    number = math.floor(value)
  end
  if not number then
    return expected('a size such as "512KiB" or "64MiB"', value)
  end
  return number
end

-- Writes a number with the largest unit that divides it: 60000000 -> "1min".
local function with_largest(number, names, factors)
  for _, name in ipairs(names) do
    if number % factors[name] == 0 then
      return ("%.0f"):format(number / factors[name]) .. name
    end
  end
end

--- Formats a duration: 150000 -> "150ms"
---@param us integer microseconds
---@return string
function quantity.duration_text(us)
  return with_largest(us, { "h", "min", "s", "ms", "us" }, DURATIONS)
end

--- Formats a size: 67108864 -> "64MiB"
---@param bytes integer
---@return string
function quantity.size_text(bytes)
  return with_largest(bytes, { "GiB", "MiB", "KiB", "B" }, SIZES)
end

--- Parses a range of seeds ("1..1000", "1-1000" or just "7") into a table with
--- the 'first' and the 'last' seed.
---@param text string
---@return { first: integer, last: integer }?
---@return string? message
function quantity.seed_range(text)
  local first, last = text:match("^(%d+)%.%.(%d+)$")
  if not first then
    first, last = text:match("^(%d+)%-(%d+)$")
  end
  first, last = tonumber(first or text), tonumber(last or text)
  if first and last < first then
    return nil, ("expected seeds such as 1..1000, got %s: the first is above"
      .. " the last"):format(text)
  end
  if not first or first % 1 ~= 0 or first < 0
     or last > quantity.MAX then
    return nil, "expected seeds such as 1..1000, got " .. text
  end
  return { first = first, last = last }
end

return quantity
