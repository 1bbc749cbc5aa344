-- SPDX-License-Identifier: MIT
--
-- time.lua - os.date, os.time and os.difftime of given times, in UTC and in the
-- locale "C". The host's functions depend on its zone and on its C library.
--
-- This file is frozen. os.time can call a metamethod, whose error may name a
-- line here, and a machine may store that text.

local ordered = require "raft.ordered"

local time = {}

local floor, format, gsub, sub = math.floor, string.format, string.gsub,
  string.sub

local DAY = 86400
local SECONDS_MAX = 1e14 -- so a present time in microseconds is an error
local FIELD_MAX = 2 ^ 31
local FORMAT_MAX = 65536 -- bytes
local CALL_STEPS, STEPS_PER_FORMAT_BYTE = 40, 8
local NO_CLOCK = " is not in the sandbox: a machine's commands may not depend"
  .. " on the system; the time is entry.time"

local WEEKDAYS = { "Sunday", "Monday", "Tuesday", "Wednesday", "Thursday",
  "Friday", "Saturday" }
local MONTHS = { "January", "February", "March", "April", "May", "June", "July",
  "August", "September", "October", "November", "December" }
local FIELDS = { "year", "month", "day", "hour", "min", "sec" }
local DEFAULTS = { hour = 12, min = 0, sec = 0 }

-- ---- the calendar -----------------------------------------------------------

-- Returns the days from 1970 to the first of a month, which may be any integer.
-- Years begin in March here, so that a leap day is the last.
local function days_before(year, month)
  year, month = year + floor((month - 3) / 12), (month - 3) % 12
  return 365 * year + floor(year / 4) - floor(year / 100) + floor(year / 400)
    + floor((153 * month + 2) / 5) - 719468
end

local function fields_of(seconds)
  local days, rest = floor(seconds / DAY), seconds % DAY
  local year = 1971 + floor(days / 365.2425)
  while days_before(year, 1) > days do
    year = year - 1
  end
  local yday = days - days_before(year, 1) + 1
  local month = floor(yday / 32) + 1
  if days_before(year, month + 1) <= days then
    month = month + 1
  end
  return { year = year, month = month,
    day = days - days_before(year, month) + 1, hour = floor(rest / 3600),
    min = floor(rest / 60) % 60, sec = rest % 60, yday = yday,
    wday = (days + 4) % 7 + 1, isdst = false }
end

-- A week of ISO 8601 belongs to the year of its Thursday.
local function thursday_of(t)
  local days = days_before(t.year, 1) + t.yday - 1
  return fields_of((days + 3 - (t.wday + 5) % 7) * DAY)
end

-- ---- formats ----------------------------------------------------------------

local function two(number)
  return format("%02d", floor(number))
end

-- The conversions of C99. A string is another format.
local CONVERSIONS = {
  a = function(t) return sub(WEEKDAYS[t.wday], 1, 3) end,
  A = function(t) return WEEKDAYS[t.wday] end,
  b = function(t) return sub(MONTHS[t.month], 1, 3) end,
  B = function(t) return MONTHS[t.month] end,
  C = function(t) return two(t.year / 100) end,
  d = function(t) return two(t.day) end,
  e = function(t) return format("%2d", t.day) end,
  g = function(t) return two(thursday_of(t).year % 100) end,
  G = function(t) return thursday_of(t).year end,
  H = function(t) return two(t.hour) end,
  I = function(t) return two((t.hour + 11) % 12 + 1) end,
  j = function(t) return format("%03d", t.yday) end,
  m = function(t) return two(t.month) end,
  M = function(t) return two(t.min) end,
  p = function(t) return t.hour < 12 and "AM" or "PM" end,
  S = function(t) return two(t.sec) end,
  u = function(t) return (t.wday + 5) % 7 + 1 end,
  U = function(t) return two((t.yday + 7 - t.wday) / 7) end,
  V = function(t) return two((thursday_of(t).yday + 6) / 7) end,
  w = function(t) return t.wday - 1 end,
  W = function(t) return two((t.yday + 6 - (t.wday + 5) % 7) / 7) end,
  y = function(t) return two(t.year % 100) end,
  Y = function(t) return t.year end,
  ["%"] = function() return "%" end,
  c = "%a %b %e %H:%M:%S %Y", D = "%m/%d/%y", F = "%Y-%m-%d", h = "%b",
  n = "\n", r = "%I:%M:%S %p", R = "%H:%M", t = "\t", T = "%H:%M:%S",
  x = "%m/%d/%y", X = "%H:%M:%S", z = "+0000", Z = "UTC",
}

-- Returns the text, and the first conversion that does not exist.
local function expand(pattern, t)
  local unknown
  local text = gsub(pattern, "%%[EO]?(.?)", function(letter)
    local conversion = CONVERSIONS[letter]
    if type(conversion) == "string" then
      return (expand(conversion, t))
    elseif conversion then
      return conversion(t)
    end
    unknown = unknown or letter
  end)
  return text, unknown
end

-- ---- the functions ----------------------------------------------------------

local function is_within(number, limit)
  return number ~= nil and number > -limit and number < limit
end

local function check_seconds(value, position, name)
  local seconds = tonumber(value)
  if not is_within(seconds, SECONDS_MAX) then
    error(format("bad argument #%d to '%s' (seconds since 1970 expected; divide"
      .. " microseconds by 1e6)", position, name), 3)
  end
  return floor(seconds --[[@as number]])
end

local function check_fields(given)
  local t = {}
  for _, name in ipairs(FIELDS) do
    local value = given[name] or DEFAULTS[name]
    local number = tonumber(value)
    if not value then
      error("field '" .. name .. "' missing in date table", 3)
    elseif not is_within(number, FIELD_MAX) or number % 1 ~= 0 then
      error("field '" .. name .. "' is not an integer of 32 bits", 3)
    end
    t[name] = floor(number --[[@as number]])
  end
  return t
end

--- Adds the functions to the sandbox's library.
---@param library table the contents of os
---@param take fun(steps: number)
---@param set fun(t: table, key: any, value: any) a rollback undoes its writes
function time.add(library, take, set)
  function library.date(pattern, seconds)
    pattern = pattern or "%c"
    if seconds == nil then
      error("os.date" .. NO_CLOCK, 2)
    elseif type(pattern) ~= "string" or #pattern > FORMAT_MAX then
      error("bad argument #1 to 'date' (string of at most 64 KiB expected)", 2)
    end
    take(CALL_STEPS + STEPS_PER_FORMAT_BYTE * #pattern)
    local t = fields_of(check_seconds(seconds, 2, "date"))
    pattern = gsub(pattern, "^!", "")
    if pattern == "*t" then
      return t
    end
    local text, unknown = expand(pattern, t)
    if unknown then
      error("bad argument #1 to 'date' (invalid conversion specifier '%"
        .. unknown .. "')", 2)
    end
    return text
  end

  function library.time(given)
    if given == nil then
      error("os.time" .. NO_CLOCK, 2)
    elseif type(given) ~= "table" then
      error("bad argument #1 to 'time' (table expected, got " .. type(given)
        .. ")", 2)
    end
    take(CALL_STEPS)
    local t = check_fields(given)
    local seconds = (days_before(t.year, t.month) + t.day - 1) * DAY
      + t.hour * 3600 + t.min * 60 + t.sec
    if not is_within(seconds, SECONDS_MAX) then
      error("time result cannot be represented", 2)
    elseif _VERSION ~= "Lua 5.1" then -- later versions normalise the table
      for name, value in ordered.pairs(fields_of(seconds)) do
        set(given, name, value)
      end
    end
    return seconds
  end

  function library.difftime(later, earlier)
    return check_seconds(later, 1, "difftime")
      - check_seconds(earlier or 0, 2, "difftime") + 0.0
  end
end

return time
