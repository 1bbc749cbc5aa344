-- SPDX-License-Identifier: MIT
--
-- story.lua - the story (state/story.lua) of a simulated run that has failed.

local faults = require "raft.internal.harness.backend.faults"
local culprit = require "raft.internal.harness.scenario.result.culprit"
local source = require "raft.internal.harness.schedule.source"

local story = {}

-- The checks that a service can fail; any other blames Raft. "alone": nothing
-- else can fail it. "likely": so can a known bug that is switched on.
local BLAME = { invariant = "alone", machine = "alone", warning = "alone",
  state_machine_safety = "likely", states_equal = "likely",
  restored_state = "likely", scenario = "maybe", workload = "maybe" }

--- Returns whether a row of a schedule is an action that does harm. Some only
--- restore a setting, as cluster:heal_all does.
---@param row table
---@return boolean
function story.is_fault(row)
  local name, value = row[1], row[3] or 0
  return row.at ~= nil and not (faults.row(name).is_harmless
    or faults.is_off(faults.row(name), row[3])
    or name == "set" and (value == 0 or row[2]:find "_us$" ~= nil))
end

--- Merges the faults of a run's workers into the rows of its schedule. They
--- replace the rows "cut_client", which name no worker.
---@param recorded table[]
---@param result SimResult
---@return table[]
function story.with_workers(recorded, result)
  local rows, others, taken = {}, result.worker_faults or {}, 0
  local function take_until(time)
    while others[taken + 1] and others[taken + 1].at <= time do
      taken = taken + 1
      table.insert(rows, others[taken])
    end
  end
  for _, row in ipairs(recorded) do
    take_until(row.at or -1)
    if not (result.worker_faults and row[1] == "cut_client") then
      table.insert(rows, row)
    end
  end
  take_until(math.huge)
  return rows
end

-- Returns the texts of the faults, and tells each entry how many precede it.
-- A driven run lets all clocks jump in place of a sleep, and the entries show
-- an upgrade.
local function place_faults(handle, result, entries)
  local texts, times = {}, {}
  for _, row in ipairs(story.with_workers(handle:recorded(), result)) do
    if story.is_fault(row) and row[1] ~= "upgrade"
       and not (result.driven and row[1] == "jump") then
      local parts = { row[1] }
      for i = 2, #row do
        parts[i] = source.value(row[i])
      end
      table.insert(texts, table.concat(parts, " "))
      table.insert(times, row.at)
    end
  end
  local count = 0
  for _, entry in ipairs(entries) do
    while times[count + 1] and times[count + 1] < entry.now do
      count = count + 1
    end
    entry.faults_before = count
  end
  return texts
end

-- Queries break no invariant, and would only hide the commands.
local function entries_of(handle, violation)
  local entries = {}
  for _, entry in ipairs(handle:entries()) do
    if entry.kind ~= "query" or violation.name ~= "invariant" then
      table.insert(entries, entry)
    end
  end
  return entries
end

--- Collects the entries and faults of a run that has kept them.
---@param result SimResult
---@param runtime table from run.new_runtime, still open
---@return raft.story.Run? run nil: no service is to blame
function story.collect(result, runtime)
  local violation = result.violation
  if not violation or violation.is_endless or not runtime.machine
     or not BLAME[violation.name]
     or BLAME[violation.name] ~= "alone" and runtime.flat.bug then
    return nil
  end
  local entries = entries_of(runtime.handle, violation)
  local machine = { unsteady = 1 } -- its time is simulated, as in the run
  for name, value in pairs(runtime.machine) do
    machine[name] = value
  end
  -- Only the client notes that a saved call is refused. No replay would.
  local remark = result.driven and result.driven.remark or {}
  local operation = culprit.of(result)
  return { machine = machine, entries = entries,
    guilty = operation and culprit.pattern(operation),
    note_key = violation.key ~= remark.key and violation.key or nil,
    faults = place_faults(runtime.handle, result, entries) }
end

--- Tells the failure of a run.
---@param violation Violation
---@param run raft.story.Run from story.collect
---@return raft.Story?
function story.of(violation, run)
  run.failure, run.last_index = violation.text, violation.entry
  local told = require("raft.internal.member.state.story").tell(run)
  if told then
    told.blames_service = BLAME[violation.name] ~= "maybe"
  end
  return told
end

--- Runs a shrunk scenario once more, and tells its failure.
---@param small Scenario
---@param first SimResult of the run that was shrunk
---@param subject table see subject.lua
---@return raft.Story?
function story.of_shrunk(small, first, subject)
  if not BLAME[first.violation.name] then
    return nil
  end
  local told = small:run { story = true, bug = subject.bug,
    strict = subject.most_warnings == 0 }.story
  if told then
    told.is_shrunk = true
  end
  return told
end

return story
