-- SPDX-License-Identifier: MIT
--
-- saved.lua - reads the options of a saved failure, whichever release wrote it.

local tables = require "raft.internal.support.tables"
local user_line = require "raft.internal.support.user_code.user_line"

local saved = {}

-- With these options, 1.x chose the rules of a test and older members.
local DROPPED = { "defaults", "settings", "format", "keeps_history",
                  "real_clients", "tls_start", "wide_faults" }

local function without_dropped(options)
  local kept = tables.copy(options)
  for _, name in ipairs(DROPPED) do
    kept[name] = nil
  end
  return kept
end

-- The fields of a schedule that 1.x named differently.
local RENAMED = { nodes = "members", options = "sim_options",
                  weather = "fault_rates" }

local function refuse_renamed(_, name)
  if RENAMED[name] then
    user_line.raise(("schedule: field %s was removed in 2.0: write %s"):format(
      name, RENAMED[name]))
  end
end

local GUARD = {
  __index = refuse_renamed,
  __newindex = function(schedule, name, value)
    refuse_renamed(schedule, name)
    rawset(schedule, name, value)
  end,
}

--- Makes a schedule raise an error if a program uses a field's name of 1.x.
---@param schedule Schedule
---@return Schedule schedule
function saved.guard(schedule)
  return setmetatable(schedule, GUARD)
end

--- Gives the fields that an earlier release saved their names of today, and
--- drops the options that this release refuses.
---@param definition table what a saved file passes to raft.scenario, raft.drive
--- or sim.replay; not changed
---@return table converted
function saved.convert(definition)
  local converted = without_dropped(definition)
  for old, new in pairs(RENAMED) do
    if converted[new] == nil then
      converted[new], converted[old] = converted[old], nil
    elseif converted[old] ~= nil then
      refuse_renamed(converted, old)
    end
  end
  if type(converted.sim_options) == "table" then
    converted.sim_options = without_dropped(converted.sim_options)
  end
  return converted
end

--- Returns whether luaraft has written a schedule, and not its user. Releases
--- before 2.0 did not name themselves, but all of them wrote these options.
---@param settings table the options of a scenario
---@return boolean
function saved.is_recorded(settings)
  local options = settings.sim_options or {}
  return settings.schedule ~= nil and (settings.release
    or settings.seed and options.clients and options.duration_us) ~= nil
end

--- Returns whether the options of raft.drive may be those of a saved failure.
--- Before 2.0, a file with only a seed always had the option 'settings'.
---@param definition table
---@return boolean
function saved.is_driven(definition)
  return (definition.steps
    or definition.seed and (definition.release or definition.settings))
    ~= nil
end

return saved
