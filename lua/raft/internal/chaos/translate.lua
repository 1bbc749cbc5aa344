-- SPDX-License-Identifier: MIT
--
-- translate.lua - turns the simulator's options of a scenario into those of
-- real members and their network.

local core = require "raft.core"
local node_limits = require "raft.internal.member.node.limits"
local tables = require "raft.internal.support.tables"

local translate = {}

-- Log segments are small so that even a one-minute run fills more than one.
local SEGMENT_BYTES = 512 * 1024

-- Maps options of the simulator to the matching options of raft.node.
local NODE_NAMES = {}
for option, row in pairs(core.timings) do
  NODE_NAMES[row.name] = option
end

translate.NETWORK = { "loss", "duplicate", "reorder", "reorder_us", "corrupt",
  "delay_min_us", "delay_max_us", "tail", "tail_us" }

-- Simulator options that need no equivalent on real processes, because they do
-- not change what a scenario tests.
local IGNORED = { apply_us = true, bug = true, calm_us = true, checks = true,
  clients = true, deadline_us = true, duration_us = true, events_max = true,
  hash_interval = true, inspect_disk = true, keep_traces = true,
  limits = true, link_messages = true, memory_bytes = true, members = true,
  operation_us = true, backlog_messages = true, record = true,
  redial_us = true, schedule = true, seed = true, settle_us = true,
  silent_us = true, start_us = true, starts = true, sync_max_us = true,
  compare_from = true, sync_min_us = true, write_us = true,
  read_ahead_bytes = true }

local REORDER_US, TAIL_US = 50000, 500000 -- defaults of the simulator
-- Leader priorities by member id, the same as in the simulator.
local PRIORITIES = { 100, 200, 0, 100, 300 }

local function known_options()
  local known = { set_back = true, spares = true,
    lease_us = true, lease_drift_ppm = true, priorities = true,
    wrong_expected = true, forge_every = true, witnesses = true }
  for name in pairs(NODE_NAMES) do
    known[name] = true
  end
  for _, name in ipairs(translate.NETWORK) do
    known[name] = true
  end
  return known
end

--- Ends the run as not applicable if real members lack an option.
---@param sim_options table options of the simulator
function translate.check(sim_options)
  local known = known_options()
  for _, row in ipairs(core.sim_options()) do
    local value = sim_options[row.name]
    if value ~= nil and value ~= row.value and not known[row.name]
       and not IGNORED[row.name] then
      error({ not_applicable = ("real members have no option %s (%s)"):format(
        row.name, row.meaning) }, 0)
    end
  end
end

-- Returns the simulator's limits as raft.node takes them.
local function limits_of(sim_options)
  local limits = tables.update({ segment_bytes = SEGMENT_BYTES },
    sim_options.limits)
  for _, limit in ipairs(core.limits) do
    local us = limit.unit == "microseconds" and limits[limit.name]
    if us then
      limits[limit.name] = nil
      limits[node_limits.public_name(limit)] = ("%.0fus"):format(us)
    end
  end
  return limits
end

---@param sim_options table options of the simulator
---@param machine table
---@param asked table options of chaos.run
---@return table member the options of each member
function translate.member(sim_options, machine, asked)
  ---@type table<string, any>
  local member = { bug = asked.bug,
    limits = limits_of(sim_options),
    insecure = asked.namespaces,
    level = asked.level, machine = machine.machine,
    machine_options = machine.options, sandbox = machine.sandbox,
    memory = machine.memory, instructions = machine.instructions }
  for name, own in pairs(NODE_NAMES) do
    if sim_options[name] and sim_options[name] > 0 then
      member[own] = ("%.0fus"):format(sim_options[name])
    end
  end
  return member
end

---@param sim_options table options of the simulator
---@return table? settings the lease and priority settings, as parameters of the
--- request set_members; nil: the scenario has none
function translate.settings(sim_options)
  local settings = { lease_us = sim_options.lease_us,
    drift_ppm = sim_options.lease_drift_ppm }
  if (sim_options.priorities or 0) > 0 then
    settings.priorities = {}
    for id = 1, sim_options.members do
      settings.priorities[id] = { id, PRIORITIES[(id - 1) % #PRIORITIES + 1] }
    end
  end
  return next(settings) and settings
end

---@param sim_options table options of the simulator
---@return table<string, number> initial the rates and delays of all links
function translate.network(sim_options)
  local initial = {}
  for _, name in ipairs(translate.NETWORK) do
    initial[name] = sim_options[name] or 0
  end
  initial.reorder_us = sim_options.reorder_us or REORDER_US
  initial.tail_us = sim_options.tail_us or TAIL_US
  return initial
end

return translate
