-- SPDX-License-Identifier: MIT
--
-- date.lua - reads the time at which the clock of a unit test starts.

local calendar = require "raft.internal.support.calendar"
local messages = require "raft.internal.support.messages"

local date = {}

-- A count of seconds, as from os.time, would be a time in 1970. The simulator's
-- clocks reach about 70 years from their default.
local FIRST_YEAR, LAST_YEAR = 1971, 2089

--- Reads a time in UTC: "2030-05-01", "2030-05-01T18:30:00Z", or microseconds.
---@param value any
---@return integer? microseconds since 1970
---@return string? message
function date.read(value)
  local time = value
  if type(value) == "string" then
    time = calendar.read(value)
  end
  if type(time) ~= "number" or time % 1 ~= 0
     or time < calendar.start_of(FIRST_YEAR, 1, 1)
     or time >= calendar.start_of(LAST_YEAR + 1, 1, 1) then
    return messages.expected(('"2030-05-01", "2030-05-01T18:30:00Z" or'
      .. " microseconds since 1970, in the years %d to %d"):format(FIRST_YEAR,
      LAST_YEAR), value)
  end
  return math.floor(time)
end

return date
