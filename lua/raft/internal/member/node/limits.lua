-- SPDX-License-Identifier: MIT
--
-- limits.lua - checks the timings and limits among the options of a member.
--
-- core/base/timings.h declares the timings, core/base/limit.h the limits. The
-- timings must be consistent with each other. For a timing that the user does
-- not set, the check uses the default from core.timings.

local core = require "raft.core"
local options = require "raft.internal.support.options"
local quantity = require "raft.internal.support.quantity"
local tables = require "raft.internal.support.tables"

local bounds = {}

local HOUR = quantity.duration "1h"
local IDLE_AFTER = quantity.duration "5s"
local TIMING = { "duration", min = quantity.duration "1ms", max = HOUR }
local TIMING_OR_NEVER = { "duration", max = HOUR }

--- The timings among the options of raft.node, as a schema for options.check.
bounds.TIMINGS = {}
for option, row in pairs(core.timings) do
  bounds.TIMINGS[option] = row.default > 0 and TIMING or TIMING_OR_NEVER
end

--- Copies the timings from one table of options to another.
---@param from table
---@param to table
---@return table to
function bounds.copy_timings(from, to)
  for option in pairs(bounds.TIMINGS) do
    to[option] = from[option]
  end
  return to
end

--- Sets the timings whose defaults depend on the others, for real and simulated
-- members. A member that is given no timing has an idle_after of 5 s. A missing
-- check_quorum is twice the election timeout or the engine's default, whichever
-- is longer.
---@param o table the timings, in microseconds
function bounds.fill_timings(o)
  local rows = core.timings
  if not next(bounds.copy_timings(o, {})) then
    o.idle_after = IDLE_AFTER
  end
  local election = o.election_timeout or rows.election_timeout.default
  o.check_quorum = o.check_quorum
    or math.max(rows.check_quorum.default, 2 * election)
end

-- Raises an error for an option whose value conflicts with another option.
local function refuse(name, relation, bound, value, level)
  error(("raft.node: option %s: expected %s (%s), got %s"):format(name,
    relation, quantity.duration_text(bound), quantity.duration_text(value)),
    level)
end

--- Raises unless heartbeat < election_timeout <= check_quorum. The error names
-- an option that the caller set, not one that has its default value.
---@param o table the timings, in microseconds; completed by fill_timings
---@param level integer stack level at which to report an error; 1 blames the
--- caller of the function that calls this one
function bounds.check_timings(o, level)
  level = level + 3
  local rows = core.timings
  local heartbeat = o.heartbeat or rows.heartbeat.default
  local election = o.election_timeout or rows.election_timeout.default
  if heartbeat >= election and o.heartbeat then
    refuse("heartbeat", "less than election_timeout", election, heartbeat,
      level)
  elseif heartbeat >= election then
    refuse("election_timeout", "more than heartbeat", heartbeat, election,
      level)
  end
  bounds.fill_timings(o)
  if o.check_quorum < election then
    refuse("check_quorum", "at least election_timeout", election,
      o.check_quorum, level)
  end
end

local UNITS = {
  bytes = { "size", min = 1, max = 2 ^ 30 },
  ["bytes/s"] = { "size", min = 1024, max = 2 ^ 30 },
  blocks = { "whole", min = 1, max = 64 },
  microseconds = { "duration", min = 1, max = HOUR },
}
local COUNT = { "whole", min = 1, max = 10 ^ 6 }

-- The limits whose range is not that of their unit.
local OWN_RANGES = {
  -- An entry also holds a header and session data, so a lower limit would leave
  -- no space for commands.
  entry_bytes = { "size", min = 1024, max = 2 ^ 30 },
  -- Each snapshot rewrites the whole state, so a large state needs a large
  -- value.
  snapshot_bytes = { "size", min = 1, max = 2 ^ 40 },
  -- A lower value closes connections of clients that read late, so the default
  -- is more than the default number of connections can take.
  http_unread_bytes = { "size", min = 1, max = 2 ^ 40 },
  query_time_us = { "duration", min = 0, max = HOUR },
  key_expire_us = { "duration", min = 1, max = 30 * 24 * HOUR },
}

--- Returns the values that a user may give to a limit.
---@param limit { name: string, unit: string } an element of core.limits
---@return { [1]: string, min: number, max: number } entry of a schema
function bounds.range(limit)
  return OWN_RANGES[limit.name] or UNITS[limit.unit] or COUNT
end

--- Returns the user-facing name of a limit. Users write durations with a unit
-- ("5s"), so the suffix "_us" is dropped: close_us becomes close.
---@param limit { name: string, unit: string } an element of core.limits
---@return string
function bounds.public_name(limit)
  return limit.unit == "microseconds" and limit.name:gsub("_us$", "")
    or limit.name
end

-- Says what is wrong with a limit that is null, or a duration without a unit.
---@param values table the user's limits
---@return string? message which begins with the limit's name
local function find_slip(values)
  for _, limit in ipairs(core.limits) do
    local name = bounds.public_name(limit)
    local value = values[name]
    if value == core.null or values[limit.name] == core.null then
      return (value == core.null and name or limit.name)
        .. ": expected a value, got null; leave the limit out for its default"
    elseif name ~= limit.name and type(value) == "number" and value ~= 0 then
      return name .. ": " .. select(2, quantity.duration(value))
    end
  end
end

--- Checks limits and converts sizes and durations to numbers.
---@param where string name of the public function, for error messages:
--- "raft.node"
---@param values table? the user's limits, such as { close = "5s" }
---@param level integer stack level at which to report an error, as for error()
---@return table<string, integer>? limits under the names that core.limits uses,
--- such as { close_us = 5000000 }
function bounds.limits(where, values, level)
  if values == nil then
    return nil
  end
  local slip = type(values) == "table" and find_slip(values)
  if slip then
    error(where .. ": limits: option " .. slip, level + 1)
  end
  if type(values) == "table" and values.query_time == 0 then
    values = tables.copy(values, { query_time = "0" }) -- zero needs no unit
  end
  local schema = {}
  for _, limit in ipairs(core.limits) do
    schema[bounds.public_name(limit)] = bounds.range(limit)
  end
  local read, limits = options.check(where .. ": limits", values, schema,
    level), {}
  for _, limit in ipairs(core.limits) do
    limits[limit.name] = read[bounds.public_name(limit)]
  end
  if limits.query_time_us == 0 then
    limits.query_time_us = nil -- the default: no limit
  end
  return limits
end

local READERS = { bytes = quantity.size, ["bytes/s"] = quantity.size,
                  microseconds = quantity.duration }

--- Converts sizes and durations to numbers without checking their bounds,
-- because simulations use limits that are too small for a real member. It
-- also takes the names of core.limits, which saved failures have.
---@param values table { snapshot_bytes = "16KiB" }
---@return table? limits { snapshot_bytes = 16384 }
---@return string? message
function bounds.plain_limits(values)
  local slip = find_slip(values)
  if slip then
    return nil, slip
  end
  local parsed_limits = tables.copy(values)
  for _, limit in ipairs(core.limits) do
    local name = bounds.public_name(limit)
    if name ~= limit.name and values[name] ~= nil then
      if values[limit.name] ~= nil then
        return nil, ("%s: expected either it or %s, got both"):format(name,
          limit.name)
      end
      parsed_limits[limit.name], parsed_limits[name] = values[name], nil
    end
    local value, reader = parsed_limits[limit.name], READERS[limit.unit]
    if type(value) == "string" and reader then
      local number, message = reader(value)
      if not number then
        return nil, limit.name .. ": " .. message
      end
      parsed_limits[limit.name] = number
    end
  end
  return parsed_limits
end

return bounds
