-- SPDX-License-Identifier: MIT
--
-- chances.lua - the fault rates with which a schedule was recorded.
--
-- Fault rates are the options that affect only the simulator's random
-- decisions, such as the loss rate or the maximum delay. An exact replay does
-- not need them. If a schedule has the field redraw = true, the simulator
-- replays only its actions and makes fresh random decisions, using the rates
-- in the schedule's field 'fault_rates'.

local core = require "raft.core"
local tables = require "raft.internal.support.tables"

local chances = {}

-- Maps each maximum-delay option to the value that removes the randomness from
-- that delay: a number, or the name of the minimum-delay option whose value to
-- use. false marks a delay that occurs only with a fault, such as reordering;
-- setting that fault's probability to 0 disables the delay.
local LONGEST = {
  delay_max_us = "delay_min_us", sync_max_us = "sync_min_us", write_us = 1,
  apply_us = 1, skew_us = 0, reorder_us = false, slow_sync_us = false,
  slow_apply_us = false, tail_us = false,
}

-- These options look like fault rates, because they have a unit such as
-- permille, but they are not. A schedule records their effects as actions, such
-- as a client's read, and not as random decisions.
local OTHERS = { reads = true, stale_reads = true, drift_ppm = true }

local DEFAULTS, names = {}, {}
for _, row in ipairs(core.sim_options()) do
  DEFAULTS[row.name] = row.value
  if LONGEST[row.name] ~= nil
     or row.unit:match("^per") and not OTHERS[row.name] then
    names[#names + 1] = row.name
  end
end

--- The names of all fault rates, in the order of core.sim_options().
chances.names = names

--- Returns the fault rates of a simulation with these options.
---@param options table
---@return table<string, number>
function chances.of(options)
  local made = {}
  for _, name in ipairs(names) do
    made[name] = options[name] or DEFAULTS[name]
  end
  return made
end

--- Returns the simulator's options for the replay of a schedule.
---@param schedule Schedule
---@return table options
function chances.options(schedule)
  local mixed = tables.copy(schedule.sim_options)
  if schedule.redraw then
    tables.update(mixed, schedule.fault_rates)
    mixed.redraw = 1
    for longest, shortest in pairs { delay_max_us = "delay_min_us",
                                     sync_max_us = "sync_min_us" } do
      local least = mixed[shortest] or DEFAULTS[shortest]
      if (mixed[longest] or DEFAULTS[longest]) < least then
        mixed[longest] = least
      end
    end
  end
  return mixed
end

--- Returns the value of a fault option that causes the fewest faults or delays.
---@param name string
---@param options table
---@return number? value nil for a delay such as reorder_us, which needs no
--- lowering because setting its fault's probability to 0 disables it
function chances.calmest(name, options)
  local least = LONGEST[name]
  if type(least) == "string" then
    return options[least] or DEFAULTS[least]
  end
  return least == nil and 0 or least or nil
end

return chances
