-- SPDX-License-Identifier: MIT
--
-- options.lua - reads the options of a simulation.
--
-- The options themselves are declared in C (core.sim_options gives their names,
-- defaults and units). This module accepts them as people write them, with
-- durations such as "5s" and sizes such as "8KiB", and returns plain numbers. A
-- mistake raises an error at the line of the caller.

local chances = require "raft.internal.harness.schedule.chances"
local core = require "raft.core"
local drawn = require "raft.internal.harness.sim.drawn"
local messages = require "raft.internal.support.messages"
local node_limits = require "raft.internal.member.node.limits"
local options = require "raft.internal.support.options"
local quantity = require "raft.internal.support.quantity"
local saved = require "raft.internal.harness.schedule.saved"
local schedule = require "raft.schedule"
local swarm = require "raft.internal.harness.sim.swarm"
local tables = require "raft.internal.support.tables"
local user_line = require "raft.internal.support.user_code.user_line"

local sim_options = {}

-- The options that are not in the list of core.sim_options.
local FURTHER = {
  bug = { "string", meaning = "a known bug to switch on" },
  limits = { "table", meaning = "limits of the members, as for 'raft.node'" },
  schedule = { "table", meaning = "actions and random decisions to replay" },
  swarm = { "number", meaning = "1: the seed chooses faults, limits, timings"
    .. " and features; options that you give keep their values" },
  uses = { "number", meaning = "1: the seed chooses only features, such as"
    .. " leases and priorities" },
}

local ROWS, SCHEMA = {}, tables.copy(FURTHER)
for _, row in ipairs(core.sim_options()) do
  ROWS[row.name] = row
  SCHEMA[row.name] = SCHEMA[row.name] or { "any" }
end

-- Maps durations as raft.node and raft.scenario name them to the simulator's
-- own names, which saved failures have.
local DURATIONS = {
  duration = "duration_us",
  lease = "lease_us",
  timeout = "deadline_us",
}
for option, row in pairs(core.timings) do
  DURATIONS[option] = row.name
end

local GROUPS = { "network", "disk", "machine", "faults", "workload",
                 "checks" }

--- For the generator of the manual.
sim_options.DECLARED = { further = FURTHER, durations = DURATIONS,
                         groups = GROUPS }

local READERS = { us = quantity.duration, bytes = quantity.size }

local function heal_of(word, level)
  for i, known in ipairs(core.sim_heals) do
    if known == word then
      return i - 1
    end
  end
  error(("option heal: expected %s, got %s"):format(
    table.concat(core.sim_heals, ", "), word), level + 2)
end

local function bits_of(ids, level)
  local bits = 0
  for _, id in pairs(ids) do
    if type(id) ~= "number" or id % 1 ~= 0 or id < 1 or id > 15 then
      error("option witnesses: "
        .. select(2, messages.expected("the id of a member", id)), level + 2)
    elseif not sim_options.has_bit(bits, id) then
      bits = bits + math.floor(2 ^ id)
    end
  end
  return bits
end

---@param bits integer? an option that is a set of bits
---@param n integer
---@return boolean
function sim_options.has_bit(bits, n)
  return (bits or 0) % 2 ^ (n + 1) >= 2 ^ n
end

--- Converts the value of one option to a number.
---@param name string an option of the simulator
---@param value any as the user wrote it
---@param level integer stack level at which to report an error, as in error()
---@param written string? the name that the user wrote, if it is not 'name'
---@return any
function sim_options.value_of(name, value, level, written)
  if name == "heal" and type(value) == "string" then
    return heal_of(value, level + 1)
  elseif name == "witnesses" and type(value) == "table" then
    return (bits_of(value, level + 1))
  elseif type(value) == "boolean" and ROWS[name]
         and ROWS[name].unit == "yes or no" then
    return value and 1 or 0
  end
  local reader = ROWS[name] and READERS[ROWS[name].unit]
  if type(value) ~= "string" or not reader then
    if SCHEMA[name][1] == "any" and (type(value) ~= "number" or value < 0
                                     or value % 1 ~= 0) then
      error(("option %s: %s"):format(written or name, select(2,
        messages.expected("an integer from 0", value))), level + 2)
    end
    return value
  end
  local number, message = reader(value)
  if not number then
    error(("option %s: %s"):format(written or name, message), level + 2)
  end
  return number
end

-- Flattens groups of options such as { faults = { crash = 3 } }, and gives
-- durations the simulator's names. The second result has the user's names.
local function flatten(opts)
  local flat = {}
  for name, value in pairs(opts or {}) do
    if tables.contains(GROUPS, name) and type(value) == "table" then
      tables.update(flat, value)
    else
      flat[name] = value
    end
  end
  local written = {}
  for name, own in pairs(DURATIONS) do
    if flat[name] ~= nil then
      if flat[own] ~= nil and flat[own] ~= flat[name] then
        user_line.raise(("options %s and %s are the same: expected one of them,"
          .. " got both with different values"):format(own, name))
      end
      flat[own], flat[name], written[own] = flat[name], nil, name
    end
  end
  return flat, written
end

--- Merges option tables. Where two tables set the same option, the later one
--- wins. Nested groups of options are flattened first.
---@param ... table?
---@return table flat
function sim_options.mix(...)
  local mixed = {}
  for i = 1, select("#", ...) do
    tables.update(mixed, (flatten((select(i, ...)))))
  end
  return mixed
end

-- Adds options with random values derived from the seed, if 'opts' asks for
-- them. The option swarm = 1 asks for random faults, limits, timings and
-- optional features such as leases; the option uses = 1 asks only for the
-- features. The profiles of sim/drawn.lua have their name as the value of
-- 'swarm'. Options that the user gave keep their values.
local function add_drawn(opts)
  local seed = tonumber(opts.seed) or 1
  local named = drawn.options(opts.swarm, seed)
  if named then
    opts = sim_options.mix(named, opts)
  elseif opts.swarm == 1 then
    opts = sim_options.mix(swarm.draw(seed), opts)
  elseif opts.uses == 1 then
    opts = swarm.add_uses(opts, seed)
  end
  opts.swarm, opts.uses = nil, nil
  return opts
end

--- Counts the members of a simulated cluster, spares included.
---@param settings table options as sim_options.read returns them
---@return integer
function sim_options.members_of(settings)
  return (tonumber(settings.members) or ROWS.members.value)
    + (tonumber(settings.spares) or 0)
end

--- Checks options, flattens their groups, and converts values such as "5s" and
--- "8KiB" to numbers. Raises an error for an invalid option.
---@param where string name of the called function, for messages
---@param opts table? options as people write them
---@param level integer stack level at which to report an error; 1: the caller's
--- caller
---@return table flat
function sim_options.read(where, opts, level)
  local written = {}
  if type(opts) == "table" then
    opts, written = flatten(opts)
    opts = add_drawn(opts)
  end
  local result = options.check(where, opts, SCHEMA, level + 1)
  for name, value in pairs(result) do
    result[name] = sim_options.value_of(name, value, level + 1, written[name])
  end
  if result.limits then
    local limits, message = node_limits.plain_limits(result.limits)
    result.limits = limits or error("option limits." .. message, level + 2)
  end
  if result.schedule then
    local rows, message = schedule.read(result.schedule,
      sim_options.members_of(result))
    result.schedule = rows or error(where .. ": " .. message, level + 2)
  end
  return result
end

--- Options of a run that replays a recorded schedule.
---@param recording Schedule see lua/raft/schedule.lua
---@param more table? further options, such as { bug = "stale_vote" }
---@return table
function sim_options.of_schedule(recording, more)
  recording = saved.convert(recording)
  return sim_options.mix(chances.options(recording), {
    members = recording.members, seed = recording.seed,
    schedule = recording.schedule,
    starts = recording.starts == false and 0 or nil,
  }, more)
end

--- Returns the initial value of every simulator option, so that
--- cluster:heal_all can restore the network options.
---@param flat table options of the simulator
---@return table<string, integer> initial
function sim_options.initial(flat)
  local initial = {}
  for _, row in ipairs(core.sim_options()) do
    initial[row.name] = flat[row.name] or row.value
  end
  return initial
end

return sim_options
