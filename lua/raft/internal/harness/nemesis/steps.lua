-- SPDX-License-Identifier: MIT
--
-- steps.lua - checks the faults of nemesis.schedule, and sorts their calls.

local fault_rows = require "raft.internal.harness.backend.faults"
local messages = require "raft.internal.support.messages"
local options = require "raft.internal.support.options"
local ordered = require "raft.ordered"
local quantity = require "raft.internal.support.quantity"
local user_line = require "raft.internal.support.user_code.user_line"
local warnings = require "raft.internal.support.warnings"

local schedule_steps = {}

local FIELDS = { name = { "string" }, targets = { "table" },
  leader = { "whole", min = 0 }, open = { "boolean" }, on = { "string" },
  target = { "any", default = "any" }, printer = { "any" },
  waited = { "duration", default = "0s" }, took = { "duration" } }

---@param call table
---@return boolean
function schedule_steps.is_upgrade(call)
  return call[1] == "upgrade" and type(call[2]) == "string"
end

local function check_call(call)
  if type(call) ~= "table" or call.at == nil then
    return messages.expected('a call such as { at = "1s", "kill", 2 }', call)
  elseif not (schedule_steps.is_upgrade(call)
              or (fault_rows.row(call[1]) or {}).call) then
    return messages.expected('a fault method of the cluster, such as "kill"',
      call[1])
  end
  return quantity.duration(call.at)
end

-- A schedule may have such a field for its own use, so it is no error.
---@param where string
---@param call table
local function warn_of_fields(where, call)
  local names = {}
  for key in pairs(call) do
    if type(key) == "string" and key ~= "at" then
      names[key] = true
    end
  end
  for _, name in ipairs(ordered.keys(names)) do
    warnings.once(('%s%s: the field "%s" is ignored: a call has only "at", a'
      .. " method and its arguments"):format(user_line.place() or "", where,
      name))
  end
end

--- Returns all calls in the order of their times, as steps.
---@param faults ScheduledFault[]
---@param level integer stack level at which to report an error
---@return table[]
function schedule_steps.read(faults, level)
  local steps = {}
  for i = 1, messages.length(faults) do
    local where, named = ("nemesis.schedule: fault %d"):format(i), {}
    local fault = faults[i]
    local is_list = type(fault) == "table" and type(fault[1]) == "table"
      and fault.at == nil
    local calls = is_list and fault or { fault or false } ---@type any[]
    for key, value in pairs(calls) do
      named[key] = type(key) ~= "number" and value or nil
    end
    local about = options.check(where, named, FIELDS, level + 1)
    if type(about.printer) ~= "string" then
      options.check(where, { printer = about.printer },
        { printer = { "whole", min = 1 } }, level + 1)
    end
    for _, call in ipairs(calls) do
      local us, message = check_call(call)
      if not us then
        error(where .. ": " .. message, level + 2)
      end
      warn_of_fields(where, call)
      steps[#steps + 1] = { us = us, number = #steps, call = call,
                            about = about }
    end
    about.count = #calls
  end
  table.sort(steps, function(a, b)
    return a.us < b.us or a.us == b.us and a.number < b.number
  end)
  return steps
end

--- Names a call in messages.
---@param call table
---@return string
function schedule_steps.label(call)
  return ("the scheduled %s at %s"):format(call[1], call.at)
end

local HEALS = { heal = true, heal_all = true, mend = true, restart = true,
  resume = true }

--- Describes the calls that cause faults, as parts for nemesis/idle.lua.
---@param steps table[]
---@return table[]
function schedule_steps.parts(steps)
  local parts, is_listed = {}, {}
  for _, step in ipairs(steps) do
    if not (is_listed[step.about] or HEALS[step.call[1]]) then
      is_listed[step.about] = true
      table.insert(parts, { fault = step.about,
        label = schedule_steps.label(step.call) })
    end
  end
  return parts
end

return schedule_steps
