-- SPDX-License-Identifier: MIT
--
-- watched.lua - adds to the result of a run what its machines' watchers have
-- noted (watcher/warnings.lua), and fails a run that has too many warnings.

local printable = require "raft.support.printable"
local warnings = require "raft.watcher.warnings"

local watched = {}

-- The checks that fail if members differ.
local DIFFERS = { state_machine_safety = true, states_equal = true,
  restored_state = true, ["state machine safety"] = true }

--- Returns how many warnings a scenario may have.
---@param read table the options of the scenario
---@param is_strict boolean?
---@return integer? most nil: any number
function watched.most(read, is_strict)
  if is_strict then
    return 0
  end
  return read.expect and read.expect.warnings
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

--- Adds what workload/recovery.lua has found, if that test has run.
---@param result SimResult
---@param recovery Recovery|false
function watched.add_recovery(result, recovery)
  if recovery and recovery.sender then
    result.watched = warnings.merge(result.watched or {}, { recovery.note })
  end
end

--- Completes the result of a run.
---@param result SimResult
---@param most integer? from watched.most
function watched.conclude(result, most)
  local is_unwatched = result.unchecked or result.calls and not result.watched
  if most and result.ok and is_unwatched then
    result.ok = false
    result.unknown = "an expectation could not be measured: warnings: "
      .. (result.unchecked or "only machines in Lua have them")
  end
  if not result.watched then
    return
  end
  if result.driven then
    warnings.merge(result.watched, { result.driven.remark })
  end
  add_warnings(result)
  if result.violation and result.violation.name == "invariant" then
    describe_invariant(result.violation, result.watched)
  end
  local list = result.warning_details or {}
  local text = warnings.excess(list, most)
  if text and not (result.violation or result.not_applicable) then
    result.violation = { name = "warning", text = text, time = result.now }
    if most == 0 then
      result.violation.key = list[1].key
    end
    result.ok, result.unknown = false, nil
  end
end

return watched
