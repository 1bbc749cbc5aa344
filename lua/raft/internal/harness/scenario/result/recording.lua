-- SPDX-License-Identifier: MIT
--
-- recording.lua - the text of the file that luaraft sim --record writes.
--
-- The faults and requests of a run repeat only what the simulator itself
-- checks. So the file of a run that has not passed is replayed before it is
-- written, and takes as much of the original scenario as the failure needs.

local core = require "raft.core"
local recorder = require "raft.internal.harness.scenario.recorder"
local schedule = require "raft.schedule"
local scenario = require "raft.scenario"
local shrink = require "raft.internal.harness.scenario.result.shrink"
local source = require "raft.internal.harness.schedule.source"

local recording = {}

local function outcome_of(result)
  return shrink.wording_of(result) or result.not_applicable or result.unknown
end

-- Returns the schedule with the fields that its file needs.
local function form_of(method, subject, first)
  local converted = shrink.converted(method, subject, first.schedule)
  converted.bug = subject.bug
  if method ~= "simulation" or not subject.is_plain then
    converted.of = subject.label
  elseif subject.is_machine then
    local options = subject.scenario:resolved()
    converted.machine_options, converted.sandbox = options.machine_options,
      options.sandbox
  end
  converted.machine = converted.machine or "register"
  if first.violation and first.violation.name == "warning" then
    -- In place of --strict.
    converted.expect = { warnings = subject.most_warnings }
  end
  return converted
end

-- No scenario file has the code that drives a machine, so the seed stands in.
-- Unlike a schedule, that leaves a scenario to run with further seeds.
local function text_of_driven(subject, first)
  local form = form_of("simulation", subject, first)
  local driven = subject.scenario.driven
  return 'local raft = require "raft"\n\n-- Recorded by its seed.\n'
    .. 'return require("raft.drive").scenario ' .. source.value {
      machine = driven.machine, upgrade_from = driven.upgrade_from,
      variables = driven.variables, renames = driven.renames,
      machine_options = form.machine_options, sandbox = form.sandbox,
      members = form.members, seed = form.seed, bug = form.bug,
      expect = form.expect, release = core.version,
    } .. "\n"
end

local function text_of_failed(subject, first)
  local methods = { "simulation", "history", "story" }
  if subject.is_machine then
    return text_of_driven(subject, first)
  elseif not subject.is_scenario then
    methods = { "simulation" }
  elseif subject.has_dependent_calls then -- a fix may change these calls
    methods = { "simulation", "story", "history" }
  end
  for _, method in ipairs(methods) do
    local form = form_of(method, subject, first)
    local replay = scenario.new(form)
    replay.place = (subject.scenario or replay).place -- messages begin with it
    if outcome_of(replay:run()) == outcome_of(first) then
      return schedule.text(form)
    end
  end
end

--- Runs a seed, and returns a scenario file that replays it.
---@param subject table the scenario or profile (cli/test/sim/subjects.lua)
---@param seed integer
---@param failure RunFailure? what the command has reported
---@return string? text nil: the scenario does not run in the simulator
---@return string? unchecked the name of the failure, if no file can repeat it
function recording.text(subject, seed, failure)
  local first = subject.run(seed, nil, true)
  if not first.schedule then
    return nil
  end
  local text = outcome_of(first) and text_of_failed(subject, first)
  if text then
    return text
  end
  local form = form_of("simulation", subject, first)
  form.unchecked = failure and failure.name
  return schedule.text(form), form.unchecked
end

--- Returns a line that says what the replay of a schedule leaves unchecked.
---@param subject table
---@return string line empty if the scenario's code runs
function recording.remark(subject)
  local options = subject.scenario and subject.scenario:resolved()
  if not options or not options.schedule or options.live then
    return ""
  end
  local line = "  not checked in a replay: the assertions and expectations of"
    .. " a scenario"
  if options.workload and recorder.has_operations(options.schedule) then
    return line .. "\n"
  end
  return line .. ", and the history of its clients\n"
end

return recording
