-- SPDX-License-Identifier: MIT
--
-- calendar.lua - converts dates in UTC to microseconds since 1970.

local calendar = {}

local DAYS = { 31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31 }

local function leap_years_before(year)
  local last = year - 1
  return math.floor(last / 4) - math.floor(last / 100) + math.floor(last / 400)
end

local function days_in(year, month)
  if month == 2 and leap_years_before(year + 1) > leap_years_before(year) then
    return 29
  end
  return DAYS[month]
end

---@param year integer
---@param month integer
---@param day integer
---@return integer microseconds
function calendar.start_of(year, month, day)
  local days = 365 * (year - 1970) + leap_years_before(year)
    - leap_years_before(1970) + day - 1
  for earlier = 1, month - 1 do
    days = days + days_in(year, earlier)
  end
  return days * 86400 * 1000000
end

local function numbers(...)
  local list = { ... }
  for i, text in ipairs(list) do
    list[i] = tonumber(text)
  end
  return list[1], list[2], list[3]
end

---@param text string "2030-05-01" or "2030-05-01T18:30:00Z"
---@return integer? microseconds
function calendar.read(text)
  local year, month, day = numbers(text:match "^(%d%d%d%d)%-(%d%d)%-(%d%d)")
  local hour, minute, second = 0, 0, 0
  if #text > 10 then
    hour, minute, second = numbers(text:match("^T(%d%d):(%d%d):(%d%d)Z$", 11))
  end
  if not (year and hour and DAYS[month]) or day < 1
     or day > days_in(year, month) or hour > 23 or minute > 59 or second > 59
  then
    return nil
  end
  return calendar.start_of(year, month, day)
    + ((hour * 60 + minute) * 60 + second) * 1000000
end

return calendar
