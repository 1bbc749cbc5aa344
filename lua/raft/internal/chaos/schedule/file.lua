-- SPDX-License-Identifier: MIT
--
-- file.lua - the faults of a run on real processes, as a scenario that runs the
-- original's workload again under the same faults.

local core = require "raft.core"
local fault_rows = require "raft.internal.harness.backend.faults"
local nemesis = require "raft.nemesis"
local scenario = require "raft.scenario"
local source = require "raft.internal.harness.schedule.source"

---@class FaultSchedule
---@field faults ScheduledFault[]
---@field tour TourOptions? replaces 'faults'
---@field duration_us integer of the workload
---@field awaits_strikes boolean? the original has the option 'strikes'
---@field members integer
---@field concurrency integer
---@field seed integer
---@field names table<integer, string>? of an application's processes
---@field bug string?

local file = {}

local function count_strikes(plan)
  local count = 0
  for _, fault in ipairs(plan.faults) do
    if fault.on then
      count = count + 1
    end
  end
  return count
end

local function fields_of(plan, of)
  return { of = of, members = plan.members, seed = plan.seed, bug = plan.bug,
    duration = source.time_text(plan.duration_us),
    strikes = plan.awaits_strikes and count_strikes(plan) or nil,
    concurrency = plan.concurrency, release = core.version }
end

--- Makes the scenario that replays a schedule.
---@param plan FaultSchedule
---@param original Scenario
---@return Scenario
function file.scenario(plan, original)
  local values = fields_of(plan, original.path or original.name)
  values.nemesis = nemesis.schedule(plan.faults)
  local replay = scenario.new(values)
  replay.base, replay.dir = original, original.dir
  return replay
end

local function add_fields(parts, values, names)
  for name in names:gmatch "%S+" do
    if values[name] ~= nil then
      parts[#parts + 1] = ("%s = %s,"):format(name, source.value(values[name]))
    end
  end
  return parts
end

-- Copies a value, with names for the ids of an application's processes. Their
-- ids change when the option 'apps' gets another entry.
local function named(value, names)
  if type(value) ~= "table" then
    return names[value] or value
  end
  local copy = {}
  for key, item in pairs(value) do
    copy[key] = named(item, names)
  end
  return copy
end

local function call_text(call, names)
  local copy, row = named(call, {}), fault_rows.row(call[1])
  if row and row.call then
    local _, count = fault_rows.count_arguments(row)
    for i = 2, math.min(#call, count + 1) do
      copy[i] = named(call[i], names)
    end
  end
  return source.value(copy)
end

local function text_of(fault, names)
  if fault.at then
    return call_text(fault, names)
  end
  local lines = { table.concat(add_fields({ "{" }, named(fault, names),
    "name targets leader open on target printer waited took"), " ") }
  for _, call in ipairs(fault) do
    lines[#lines + 1] = "  " .. call_text(call, names) .. ","
  end
  return table.concat(lines, "\n    ") .. "\n    }"
end

--- Writes the same scenario as Lua source.
---@param plan FaultSchedule
---@param of string the path of the original
---@param comment string one line
---@return string
function file.text(plan, of, comment)
  local lines = add_fields({ "return raft.scenario {" }, fields_of(plan, of),
    "of release members seed duration strikes concurrency bug")
  lines[#lines + 1] = ("nemesis = raft.nemesis.%s {"):format(
    plan.tour and "tour" or "schedule")
  for _, field in ipairs(add_fields({}, plan.tour or {}, "only keeps recover"))
  do
    lines[#lines + 1] = "  " .. field
  end
  for _, fault in ipairs(plan.faults) do
    lines[#lines + 1] = "  " .. text_of(fault, plan.names or {}) .. ","
  end
  return ('-- %s\nlocal raft = require "raft"\n\n%s\n  },\n}\n'):format(
    comment:gsub("%c", " "), table.concat(lines, "\n  "))
end

return file
