-- SPDX-License-Identifier: MIT
--
-- rows.lua - classifies the rows of a schedule for the shrinker.

local schedule_rows = require "raft.internal.harness.schedule.rows"

local shrink_rows = {}

--- Returns whether a schedule row is a random decision, such as a lost message.
---@return boolean
function shrink_rows.is_decision(row)
  return row.at == nil
end

--- Returns whether a schedule row is a timed action, such as a crash.
---@return boolean
function shrink_rows.is_action(row)
  return row.at ~= nil
end

--- Returns the kind of a random decision, such as "drop"; false for an action.
---@return string|false
function shrink_rows.kind_of(row)
  return shrink_rows.is_decision(row) and row[1]
end

--- Returns what a random decision does and to what, such as "drop append";
--- false for an action.
---@return string|false
function shrink_rows.kind_and_subject(row)
  return shrink_rows.is_decision(row) and row[1] .. " " .. tostring(row[2])
end

--- Returns the name of an action, such as "crash"; false for a decision.
---@return string|false
function shrink_rows.action_of(row)
  return shrink_rows.is_action(row) and row[1]
end

--- Returns the client of an action "invoke"; false for other rows.
---@return integer|false
function shrink_rows.client_of(row)
  return row[1] == "invoke" and row[2]
end

--- Counts the rows for which a filter returns true.
---@param schedule Schedule
---@param is_meant fun(row: table): boolean
---@return integer
function shrink_rows.count_of(schedule, is_meant)
  local count = 0
  for _, row in ipairs(schedule.schedule) do
    count = count + (is_meant(row) and 1 or 0)
  end
  return count
end

--- Counts the spares (members that join later) that a schedule needs, from the
--- member ids above schedule.members that appear in its rows.
---@param schedule Schedule
---@return integer
function shrink_rows.spares_of(schedule)
  local spares, most = 0, schedule.sim_options.spares or 0
  for _, row in ipairs(schedule.schedule) do
    while spares < most
          and not schedule_rows.check(row, schedule.members + spares) do
      spares = spares + 1
    end
  end
  return spares
end

--- Returns a filter for one pass over the rows. It numbers the rows that
--- 'is_meant' accepts, starting at 1, and accepts only those numbered from
--- 'first' to 'last'.
---@param is_meant fun(row: table): boolean
---@param first integer
---@param last integer
---@return fun(row: table): boolean
function shrink_rows.nth_of(is_meant, first, last)
  local total = 0
  return function (row)
    if not is_meant(row) then
      return false
    end
    total = total + 1
    return total >= first and total <= last
  end
end

return shrink_rows
