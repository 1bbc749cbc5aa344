-- SPDX-License-Identifier: MIT
--
-- saved.lua - reads the options of a saved failure, whichever release wrote it.

local tables = require "raft.support.tables"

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

--- Drops the options that an earlier release saved and this one refuses.
---@param given table what a saved file passes to raft.scenario, raft.drive or
--- sim.replay; not changed
---@return table converted
function saved.convert(given)
  local converted = without_dropped(given)
  for _, name in ipairs { "sim_options", "options" } do
    if type(given[name]) == "table" then
      converted[name] = without_dropped(given[name])
    end
  end
  return converted
end

--- Returns whether luaraft has written a schedule, and not its user. Releases
--- before 2.0 did not name themselves, but all of them wrote these options.
---@param read table the options of a scenario
---@return boolean
function saved.is_recorded(read)
  local options = read.options or {}
  return read.schedule ~= nil and (read.release
    or read.seed and options.clients and options.duration_us) ~= nil
end

--- Returns whether the options of raft.drive may be those of a saved failure.
--- Before 2.0, a file with only a seed always had the option 'settings'.
---@param given table
---@return boolean
function saved.is_driven(given)
  return (given.steps or given.seed and (given.release or given.settings))
    ~= nil
end

return saved
