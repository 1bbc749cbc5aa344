-- SPDX-License-Identifier: MIT
--
-- watched.lua - adds to the result of a run what its machines' watchers have
-- noted (watcher/warnings.lua), and finds out whether there are too many.

local printable = require "raft.internal.support.printable"
local upgrades = require "raft.internal.harness.scenario.result.upgrades"
local warnings = require "raft.internal.member.watcher.warnings"

local watched = {}

-- The checks that fail if members differ.
local DIFFERS = { state_machine_safety = true, states_equal = true,
  restored_state = true, ["state machine safety"] = true }

--- Returns how many warnings a scenario may have.
---@param options table the options of the scenario
---@param is_strict boolean?
---@return integer? most nil: any number
function watched.most(options, is_strict)
  if is_strict then
    return 0
  end
  return options.expect and options.expect.warnings
end

-- The first broken invariant has ended the run.
local function describe_invariant(violation, notes)
  violation.text = printable.line(violation.text)
  local note = warnings.broken(notes)
  if note then
    violation.key, violation.traceback = note.key, note.traceback
  end
end

local function add_warnings(result)
  for _, note in ipairs(result.watched) do
    note.seed = result.seed
  end
  if result.violation and DIFFERS[result.violation.name] then
    warnings.blame_suspects(result.watched)
  end
  result.commands_raised = warnings.count_raised(result.watched)
  result.warning_details = warnings.of(result.watched)
  for i, warning in ipairs(result.warning_details) do
    result.warnings = result.warnings or {}
    result.warnings[i] = warning.text
  end
end

-- Adds the notes of the upgrades, of workload/recovery.lua and of raft.drive.
local function add_notes(result, cluster)
  upgrades.conclude(result, cluster)
  local recovery = cluster.recovery
  if recovery and recovery.sender then
    result.watched = warnings.merge(result.watched or {}, { recovery.note })
  end
  if result.watched and result.driven then
    warnings.merge(result.watched, { result.driven.remark })
  end
end

--- Adds the warnings to the result of a run, and counts them.
---@param run EndedRun
---@return Findings
function watched.examine(run)
  local result, most = run.result, watched.most(run.options, run.is_strict)
  if run.cluster then
    add_notes(result, run.cluster)
  end
  if result.watched then
    add_warnings(result)
    if result.violation and result.violation.name == "invariant" then
      describe_invariant(result.violation, result.watched)
    end
  end
  local list = result.warning_details or {}
  local text = warnings.excess(list, most)
  if text then
    return { name = "warning", text = text,
      key = most == 0 and list[1].key or nil }
  elseif most and (result.unchecked or result.calls and not result.watched) then
    return { name = "unmeasured", text = "an expectation could not be measured:"
      .. " warnings: " .. (result.unchecked or "only machines in Lua have them")
    }
  end
  local gap = result.evidence and result.evidence.warnings[1] -- of a service
  if gap and run.is_strict and result.ok then
    return { name = "warning", text = gap }
  end
end

return watched
