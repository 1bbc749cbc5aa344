-- SPDX-License-Identifier: MIT
--
-- moment.lua - reads the options 'at' and 'from': an index or a time.

local calendar = require "raft.internal.support.calendar"
local core = require "raft.core"
local messages = require "raft.internal.support.messages"
local quantity = require "raft.internal.support.quantity"

local moment = {}

local MINUTE_US = 60 * 1000 * 1000

--- Has one of its fields.
---@class raft.state.Moment
---@field index integer?
---@field time_us integer? whole milliseconds, as times are printed

local function offset_of(zone)
  if zone == "" or zone == "Z" then
    return 0
  end
  local sign, hours, minutes = zone:match "^([+-])([01]%d):?([0-5]%d)$"
  if not sign then
    return nil
  end
  local offset = (tonumber(hours) * 60 + tonumber(minutes)) * MINUTE_US
  return sign == "+" and offset or -offset
end

local function of_date(text)
  local day, clock, zone = text:match "^([%d-]+)[T ]([%d:.]+)(.*)$"
  if not day then
    return calendar.read(text)
  end
  local whole, fraction = clock:match "^(%d+:%d+:%d+)%.(%d+)$"
  if #clock == #"09:30" then
    whole = clock .. ":00"
  end
  local time = calendar.read(("%sT%sZ"):format(day, whole or clock))
  local offset = offset_of(zone)
  if not (time and offset) then
    return nil
  end
  return time - offset + tonumber(((fraction or "") .. "000"):sub(1, 3)) * 1000
end

local function of_text(text)
  local ago = quantity.duration(text:match "^(%S+) ago$")
  if ago then
    return math.floor((core.wall() - ago) / 1000) * 1000
  end
  return of_date(text)
end

--- Reads an index, "1h ago", or an ISO date, which is in UTC by default.
---@param value any
---@param least integer the lowest index
---@return raft.state.Moment?
---@return string? message
function moment.read(value, least)
  local time_us = type(value) == "string" and of_text(value)
  if time_us then
    return { time_us = math.max(time_us, 0) }
  elseif type(value) == "number" and value % 1 == 0 and value >= least
     and value <= quantity.MAX then
    return { index = math.floor(value) }
  end
  return messages.expected(('an index from %d, or a time such as "5min ago",'
    .. ' "1h ago" or "2031-05-17T09:30:00Z"'):format(least), value)
end

return moment
