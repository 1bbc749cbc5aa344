-- SPDX-License-Identifier: MIT
--
-- subject.lua - wraps a scenario for the code that runs many of its seeds and
-- shrinks a failure. cli/test/sim/subjects.lua describes the fields.

local doubts = require "raft.internal.checker.doubts"
local picture = require "raft.internal.harness.scenario.result.picture"
local verdict = require "raft.internal.harness.scenario.verdict"
local warnings = require "raft.internal.member.watcher.warnings"
local watched = require "raft.internal.harness.scenario.result.watched"

local subject = {}

subject.START_US = 1000000 -- default clock value at the start of a run

--- Makes the subject of a scenario.
---@param path string the scenario's file, or else its name
---@param loaded Scenario
---@param flags { members: integer?, bug: string?, view: string?,
--- strict: boolean? }
---@param counts_lines boolean? the results of run() have line_hits
---@return table subject
function subject.of(path, loaded, flags, counts_lines)
  local declared, options = loaded.options, loaded:resolved()
  return {
    label = path, words = { path }, seed = declared.seed,
    title = declared.name, bug = flags.bug or declared.bug,
    start = declared.sim_options and declared.sim_options.start_us
      or subject.START_US,
    is_scenario = true, scenario = loaded, is_plain = loaded:is_plain(),
    sim_options = declared.sim_options,
    workload = (options.workload or options.has_workers) and options or nil,
    has_dependent_calls = options.has_workers
      or options.workload and options.workload.independent ~= true,
    most_warnings = watched.most(options, flags.strict),
    run = function(seed, watch, record)
      return loaded:run { seed = seed, members = flags.members, bug = flags.bug,
                          strict = flags.strict,
                          keep_traces = watch and picture.TRACES or nil,
                          keep_steps = watch and flags.view and picture.STEPS
                            or nil,
                          story = watch ~= nil, watch = watch, record = record,
                          lines = counts_lines, keeps_doubts = true }
    end,
    replay = function(schedule)
      return loaded:of_schedule(schedule):run { record = true,
        bug = flags.bug, strict = flags.strict }
    end,
  }
end

--- Returns the warnings of all the runs of a subject. A recorded run may have
--- been shrunk to a single refusal, so its handlers need not succeed. Only a
--- machine's generator is meant to call all of them.
---@param of table a subject
---@param notes table[] see watcher/warnings.lua
---@param has_failed boolean? a failure has ended the runs early
---@return raft.Warning[] list
---@return string? excess why there are too many
function subject.warnings(of, notes, has_failed)
  if of.is_upgrade then -- each version runs too briefly to try all its handlers
    return warnings.of(notes)
  end
  local list = warnings.of_all(notes, of.is_machine)
  if has_failed or of.is_scenario
     and (of.scenario.is_partial or of.scenario:resolved().schedule) then
    list = warnings.of(notes)
  end
  return list, warnings.excess(list, of.most_warnings)
end

--- Gives the verdict on all the seeds of a subject, each of which has passed.
---@param of table a subject
---@param notes table[] of all seeds, see watcher/warnings.lua
---@param doubted Doubted|SimResult|nil
---@return SimResult result has only the verdict, and the 'doubts' that remain
function subject.conclude(of, notes, doubted)
  return verdict.of_seeds { result = { doubts = doubts.list(doubted) },
    subject = of, excess = select(2, subject.warnings(of, notes)) }
end

--- Builds a name such as "bank-7" for the file bank.lua and seed 7.
---@param label string
---@param seed integer
---@return string
function subject.base_name(label, seed)
  local name = label:gsub("^.*/", ""):gsub("%.lua$", ""):gsub("[^%w_%-]", "_")
  return ("%s-%.0f"):format(name:sub(1, 100), seed)
end

return subject
