-- SPDX-License-Identifier: MIT
--
-- schedules.lua - lint's remarks about the timers of service.every.
--
-- Two things about a recurring timer are easy to miss: a period without a unit
-- counts as microseconds, and a timer with a long period may never run in a
-- test. Neither proves a bug, so neither fails the lint.

local warnings = require "raft.internal.member.watcher.warnings"

local schedules = {}

local UNITS = { { "days", 86400e6 }, { "hours", 3600e6 }, { "minutes", 60e6 } }

-- Names a period in the largest unit that it holds at least twice.
local function in_words(us)
  for _, unit in ipairs(UNITS) do
    if us >= 2 * unit[2] then
      return ("%.6g %s"):format(us / unit[2], unit[1])
    end
  end
  return us == 1e6 and "second" or ("%.6g seconds"):format(us / 1e6)
end

--- Remarks on periods that are bare numbers.
---@param unitless raft.service.Schedule[]
---@param remark fun(text: string)
function schedules.remark_on_units(unitless, remark)
  for _, timer in ipairs(unitless) do
    remark(('service.every: the period %.0f counts as microseconds, so the'
      .. ' timer %s runs every %s; write a string with a unit, such as "24h"')
      :format(timer.period, timer.kind, in_words(timer.period)))
  end
end

--- Returns the recurring timers that have not run.
---@param notes table[]
---@return string[] kinds
function schedules.awaited(notes)
  local kinds, counts = {}, warnings.timers_of(notes)
  for _, note in ipairs(notes) do
    if note.is_recurring and counts[note.name] == 0 then
      kinds[#kinds + 1] = note.name
    end
  end
  return kinds
end

--- Remarks on those timers. They get no warning, since the test was too short.
---@param notes table[]
---@param remark fun(text: string)
function schedules.remark_on_awaited(notes, remark)
  for _, kind in ipairs(schedules.awaited(notes)) do
    remark(("the test ended before the recurring timer %s was due; test it with"
      .. " unit:advance"):format(kind))
  end
end

return schedules
