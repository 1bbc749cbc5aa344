-- SPDX-License-Identifier: MIT
--
-- bounds.lua - the bounds with which the simulator stops a runaway scenario.
--
-- The options events_max and memory_bytes protect the simulator; real members
-- have neither. Unless a scenario sets them, they follow its timeout and the
-- limits of its members, and a run that reaches one is inconclusive.

local bounds = {}

local EVENTS_PER_SECOND = 100000 -- of the scenario's timeout
local MIB = 2 ^ 20

-- The limits that bound the memory of a member, with their defaults.
local MEMORY_LIMITS = { cached_bytes = 64 * MIB, key_bytes = 64 * MIB,
  session_bytes = 64 * MIB, unapplied_bytes = 64 * MIB }

-- The option that sets a bound, by the name of its violation.
local OPTIONS = { events = "events_max", memory = "memory_bytes" }

-- Twice the limits, since a snapshot and messages in flight hold copies.
local function memory_of(limits)
  local bytes = 0
  for name, default in pairs(MEMORY_LIMITS) do
    bytes = bytes + math.max(limits[name] or 0, default)
  end
  return 2 * bytes
end

--- Returns a copy of the simulator's options with both bounds.
---@param flat table options of the simulator
---@param options table the options of the scenario
---@return table flat
function bounds.add(flat, options)
  local all = { memory_bytes = memory_of(flat.limits or {}),
    events_max = EVENTS_PER_SECOND * math.max(600,
      math.ceil(options.timeout / 1e6)) }
  for name, value in pairs(flat) do
    all[name] = value
  end
  return all
end

--- Excuses a run that has reached a bound which the scenario did not set.
---@param run EndedRun
---@return Findings
function bounds.examine(run)
  local violation = run.result.violation
  local option = violation and OPTIONS[violation.name]
  if violation and option and not run.flat[option] then
    return { name = "bound", text = ("the simulator has reached a bound of its"
      .. " own: %s; sim_options.%s raises it"):format(violation.text, option) }
  end
end

return bounds
