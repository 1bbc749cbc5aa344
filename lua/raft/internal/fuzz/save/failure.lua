-- SPDX-License-Identifier: MIT
--
-- failure.lua - turns the failure of a driven run or of the search into a
-- scenario with real calls.
--
-- The steps are shrunk on a bare machine where possible, since that is far
-- cheaper than a cluster. A scenario is saved only after it has failed in the
-- same way on a simulated cluster. If a failure of the search does not repeat
-- there, it is saved as a spec (spec.lua) instead.

local core = require "raft.core"
local Runner = require "raft.internal.fuzz.run.runner"
local drive_steps = require "raft.internal.fuzz.drive.steps"
local finding = require "raft.internal.fuzz.save.finding"
local logged = require "raft.internal.fuzz.save.logged"
local ordered = require "raft.ordered"
local origins = require "raft.internal.fuzz.save.origins"
local output = require "raft.internal.support.output"
local printable = require "raft.internal.support.printable"
local processes = require "raft.internal.harness.scenario.processes"
local references = require "raft.internal.fuzz.save.references"
local saved_text = require "raft.internal.fuzz.save.text"
local scenario_subject = require "raft.internal.harness.scenario.result.subject"
local shrink = require "raft.internal.fuzz.shrink"
local shrink_command = require "raft.internal.harness.scenario.result.shrink"
local story = require "raft.internal.harness.scenario.result.story"
local tables = require "raft.internal.support.tables"
local test_subject = require "raft.machine.subject"

local wording_of = shrink_command.wording_of

local failure = {}

local RUN_CALLS, EVENTS_PER_CALL = 100, 120 -- the work of a run on a cluster
local SHOWN_MAX = 20 -- steps that the command prints
-- In a cluster calls take time, and a timer fires a little late.
local SLACKS_US = { 100000, 0, -100000, 10000 }

---@class DriveCase
---@field subject table see cli/test/sim/subjects.lua
---@field options DriveOptions
---@field handlers raft.fuzz.Handlers
---@field wording string? of the failure
---@field runs integer
---@field scenario Scenario? the latest that has failed
---@field result SimResult? its result
---@field played table[]? its steps

local function new_case(subject, seed, name)
  local options = tables.copy(subject.scenario.driven)
  options.name = ("%s, seed %.0f: %s"):format(subject.label, seed, name)
  options.seed, options.bug = seed, subject.bug
  options.expect, options.release = nil, core.version
  if name == "warning" then
    options.expect = { warnings = subject.most_warnings or 0 }
  end
  return { subject = subject, options = options, runs = 0 }
end

---@return raft.fuzz.Outcome
local function play(case, steps, is_numbered)
  processes.check_interrupt()
  local options = tables.copy(case.options)
  options.steps = drive_steps.of_played(steps, is_numbered)
  local scenario = case.subject.scenario.remake(options)
  local result = scenario:run { lines = case.counts_lines }
  local outcome = { work = RUN_CALLS + result.events / EVENTS_PER_CALL,
    has_moved = scenario.latest and scenario.latest.has_moved }
  case.runs = case.runs + 1
  if wording_of(result) == case.wording and result.driven then
    case.scenario, case.result, case.played =
      scenario, result, scenario.latest.played
    outcome.played = case.played
  end
  return outcome
end

local function confirm(case, steps)
  steps = saved_text.prepare(steps, case.handlers)
  if steps[1] then
    steps[#steps].prolong = true -- if it is a sleep
  end
  return play(case, steps).played ~= nil
end

-- Confirms steps that have failed on a bare machine.
local function confirm_bare(case, played)
  for _, slack in ipairs(SLACKS_US) do
    local steps = references.link(played, case.handlers)
    for at, step in ipairs(steps) do
      if step.verb == "advance" and at < #steps then
        step.value = math.max(step.value + slack, 0)
      end
    end
    if confirm(case, steps) then
      return true
    end
  end
  return false
end

local function text_of(case)
  local options, texts = case.scenario.driven, case.result.driven.texts
  local lines = { "-- It fails until this is fixed:",
    "-- " .. printable.line(case.result.violation.text),
    'local raft = require "raft"', 'local saved = require "raft.saved"', "",
    'return require("raft.drive").scenario {' }
  for name, value in ordered.pairs(options) do
    if name ~= "steps" then
      table.insert(lines, ("  %s = %s,"):format(name, saved_text.value(value)))
    end
  end
  local fired = {}
  for _, step in ipairs(case.played) do
    fired[step.drive_step] = step.timers
  end
  table.insert(lines, "  steps = {")
  for at, step in ipairs(options.steps) do
    if texts[at] and not step.member then -- what happened when it failed
      table.insert(lines, "    -- " .. printable.line(texts[at]))
    end
    table.insert(lines, ("    %s%s,"):format(
      saved_text.guess_comment(step[2], "    "),
      saved_text.value(tables.copy(step, { fired = fired[step] }))))
  end
  return table.concat(lines, "\n") .. "\n  },\n}\n"
end

local function steps_text(report)
  local lines = {}
  for at, step in ipairs(report.steps) do
    local words = { report.texts[at] }
    if step[1] == "sleep" then
      words = { "sleep", step[2] }
    elseif step[1] ~= "propose" and step[1] ~= "query" then
      table.insert(words, 1, step[1])
    end
    lines[at] = "\n    " .. printable.line(table.concat(words, " "))
  end
  return #lines <= SHOWN_MAX and table.concat(lines) or ""
end

-- Most failures need no cluster, and without one far more attempts are cheap.
local function shrink_bare(case, first, runner, has_generator)
  local all, entries = case.subject.scenario.latest.played, {}
  case.subject.run(first.seed, function(handle) entries = handle:entries() end)
  for _, clock in ipairs { "ticks", "time" } do
    local played, runs = finding.shrink(runner,
      references.link(logged.steps(entries, all, clock), case.handlers),
      first.violation.key, case.handlers)
    runner:close()
    case.runs = case.runs + runs
    if played then
      return (not has_generator or logged.can_generate(runner, played))
        and confirm_bare(case, played)
    end
  end
  return false
end

local function shrink_cluster(case, is_numbered, watch)
  local all = case.subject.scenario.latest.played
  local played = shrink.run(all, case.handlers, function(steps)
    watch { schedule = steps }
    return play(case, steps, is_numbered)
  end)
  return played and (confirm(case, references.link(played, case.handlers))
    or confirm(case, played))
end

--- Shrinks the failure of a seed. The result is a run that the machine's
--- generator could have produced: on a cluster, it makes its calls anew.
---@param subject table see cli/test/sim/subjects.lua
---@param first SimResult of the subject's latest run
---@param watch fun(schedule: table) is called for runs that are tried
---@return string? text of the file; nil: the steps do not repeat the failure
---@return string? summary such as "3 of 81 steps in 36 runs"
---@return raft.Story? story
---@return string? steps lines that list the steps, if there is no story
function failure.of_seed(subject, first, watch)
  if not first.driven then
    return nil
  end
  local case = new_case(subject, first.seed, first.violation.name)
  local options = case.options
  options.members = first.nodes
  local is_warning = first.violation.name == "warning"
  local runner = Runner.new(
    assert(test_subject.find(options.machine, subject.scenario.dir)),
    { machine = options.machine, machine_options = options.machine_options,
      sandbox = options.sandbox ~= false, seed = 1 },
    { stops_at_errors = is_warning, drains_ticks = is_warning })
  local handlers, has_generator = finding.describe(runner)
  local is_numbered = has_generator or options.upgrade_from ~= nil
  case.handlers, case.wording = handlers, wording_of(first)
  origins.learn(handlers, runner, subject.scenario.latest.played)
  local is_shrunk = not options.upgrade_from and first.violation.key
    and shrink_bare(case, first, runner, has_generator)
    or shrink_cluster(case, is_numbered, watch)
  if not is_shrunk then
    options.same_faults = true
    if not shrink_cluster(case, is_numbered, watch) then
      return nil
    end
  end
  local told = story.of_shrunk(case.scenario, first, subject)
  return text_of(case), ("%d of %d steps in %d runs"):format(
      #case.scenario.driven.steps, #first.driven.steps, case.runs),
    told, told and "" or steps_text(case.result.driven)
end

---@class DriveSaved
---@field finding table see raft.lint.Report
---@field story raft.Story?
---@field scenario Scenario? nil: a cluster does not repeat the failure
---@field result SimResult? of that scenario
---@field kind "small"|"spec" the kind of file: a scenario, or else a spec
---@field steps string? lines that list its steps, if there is no story
---@field path string?
---@field message string? about the file

--- Shrinks a failure of the search, repeats it on a cluster, and saves it.
---@param subject table see cli/test/sim/subjects.lua
---@param runner raft.fuzz.Runner it has failed
---@param options { members: integer?, no_shrink: boolean? }
---@param progress fun(text: string)?
---@return DriveSaved
function failure.of_search(subject, runner, options, progress)
  local kind, seed = runner.failure.kind, assert(runner.options.seed)
  local name = kind == "invariant" and kind or "warning"
  local case = new_case(subject, seed, name)
  case.options.members = options.members or case.options.members
  case.handlers, case.counts_lines = finding.describe(runner), true
  case.wording = shrink_command.wording_of_key(name,
    printable.line(runner.failure.key))
  local report, played, runs = finding.shrunk(runner, case.handlers,
    { progress = progress, is_whole = options.no_shrink, is_searched = true })
  ---@cast report table
  if report.story then
    report.story.blames_service = true
  end
  local saved = { finding = report, story = report.story, kind = "spec" }
  local base, text = scenario_subject.base_name(subject.label, seed),
    report.spec
  local path, listed = base:gsub("%-%d+$", "") .. "_found_spec.lua", ""
  if report.is_confirmed and runner.failure.key ~= kind
     and confirm_bare(case, played) then
    saved.scenario, saved.result, saved.kind = case.scenario, case.result,
      "small"
    path, text = base .. "-small.lua", text_of(case)
    listed = report.story and "" or steps_text(case.result.driven)
    saved.steps = listed
  end
  processes.check_interrupt()
  if report.is_confirmed and not options.no_shrink then
    local written, message = output.create(path, text)
    saved.path, saved.message = written, "cannot write " .. tostring(message)
    if written then
      saved.message = ("shrunk to %d of %d steps in %d runs: %s%s"):format(
        #played, #runner.steps, runs + case.runs, written, listed)
    end
    if saved.story then
      saved.story.is_shrunk = true
    end
  end
  return saved
end

return failure
