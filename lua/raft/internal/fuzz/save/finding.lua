-- SPDX-License-Identifier: MIT
--
-- finding.lua - turns a runner's failure into a finding, which is the entry of
-- lint's report that the user acts on.
--
-- A failure may come after hundreds of random steps, most of which do not
-- matter. So they are shrunk on a second runner, whose coverage and warnings
-- stay out of the report. The finding gets the remaining steps as a spec
-- (spec.lua) and as a story (story.lua). Shrinking tries the quick checks
-- first, and the thorough ones only if the failure needs them.

local Commands = require "raft.internal.fuzz.generate.commands"
local Handlers = require "raft.internal.fuzz.generate.handlers"
local Runner = require "raft.internal.fuzz.run.runner"
local explain = require "raft.internal.fuzz.compare.explain"
local origins = require "raft.internal.fuzz.save.origins"
local outdated = require "raft.internal.fuzz.save.outdated"
local replay = require "raft.internal.fuzz.shrink.replay"
local shrink = require "raft.internal.fuzz.shrink"
local spec = require "raft.internal.fuzz.save.spec"
local stderr = require "raft.internal.support.warnings"
local story = require "raft.internal.fuzz.save.story"
local subject = require "raft.machine.subject"
local tables = require "raft.internal.support.tables"
local work = require "raft.internal.fuzz.run.work"

local finding = {}

local CALL_WORK = 250 -- of a usual call, see fuzz/run/work.lua
local THOROUGH_CALLS = 1300 -- what the comparisons of a sequence count as

--- Describes a failure, with the latest command before it.
---@param runner raft.fuzz.Runner
---@param failure table a raft.fuzz.Failure, which needs no key
---@return table finding see raft.lint.Report
function finding.at(runner, failure)
  local report = { kind = failure.kind, text = failure.text,
    traceback = failure.traceback }
  for index = failure.index or #runner.log, 1, -1 do
    local entry = runner.log[index]
    if not entry.elapsed then
      report.index, report.caller = index, entry.client
      report.command, report.shown = entry.command,
        explain.command(entry.command)
      break
    end
  end
  return report
end

--- Plays the steps of a saved spec, which are among the runner's options.
---@param runner raft.fuzz.Runner
---@param handlers raft.fuzz.Handlers
---@return table? finding
function finding.of_saved(runner, handlers)
  local options = runner.options
  runner:reset(true)
  local _, script = replay.run(runner, options.steps, handlers,
    options.checks_steps)
  if options.checks_steps and not runner.failure then
    local problem, remark = outdated.verdict(script, { machine = runner.path,
      sandbox = options.sandbox, options = options.machine_options })
    if problem then
      runner:fail("outdated", problem)
    elseif remark then
      stderr.once(options.machine .. ": " .. remark, nil, "remark")
    end
  end
  return runner.failure and finding.at(runner, runner.failure)
end

--- Plays a runner's steps again, on a machine that was never restored.
---@param runner raft.fuzz.Runner
---@return raft.fuzz.Failure?
function finding.repeated(runner)
  local other = Runner.new(runner.path, runner.options, runner.mode)
  other:replay(runner.steps)
  other:close()
  return other.failure
end

---@param runner raft.fuzz.Runner
---@return raft.fuzz.Handlers
---@return boolean? has_generator
function finding.describe(runner)
  local description = subject.describe { machine = runner.path,
    sandbox = runner.options.sandbox }
  return Handlers.new(description), description and description.has_commands
end

--- Shrinks steps on a bare machine.
---@param runner raft.fuzz.Runner
---@param steps raft.fuzz.Played[]
---@param key string of the failure
---@param handlers raft.fuzz.Handlers
---@param is_thorough boolean?
---@return raft.fuzz.Played[]? played nil: the steps do not fail
---@return integer runs
function finding.shrink(runner, steps, key, handlers, is_thorough)
  local progress = runner.options.progress or function() end
  local before = runner.work
  return shrink.run(steps, handlers, function(tried)
    runner:reset(is_thorough)
    local commands
    if runner.has_memory then -- without a call, the later ones may differ
      commands = Commands.new(runner.path, runner.options)
      runner.work = runner.work + work.LOAD
    end
    local played, script = replay.run(runner, tried, handlers, true, commands)
    if commands then
      commands:close()
    end
    local outcome = { has_moved = script.has_moved,
      work = (runner.work - before) / CALL_WORK
        + (is_thorough and THOROUGH_CALLS or 0) }
    before = runner.work
    if runner.failure and runner.failure.key == key then
      outcome.played = played
      progress(("shrinking a failure: %d calls"):format(#played))
    end
    return outcome
  end)
end

-- Only the search marks a generator's steps. Otherwise any step may be one.
local function marked_steps(runner)
  local steps, _, has_generator = {}, finding.describe(runner)
  for at, step in ipairs(runner.steps) do
    if step.is_generated then
      return runner.steps
    end
    steps[at] = tables.copy(step)
    steps[at].is_generated = has_generator
  end
  return steps
end

--- Describes a runner's failure, with a spec of the steps that it needs.
---@param runner raft.fuzz.Runner
---@param handlers raft.fuzz.Handlers
---@param options { progress: function?, is_whole: boolean?,
--- is_searched: boolean? }? is_whole keeps all steps. A search has no one log,
--- so is_searched describes the failure by the shrunk steps
---@return table? finding nil: the runner has not failed
---@return raft.fuzz.Played[]? steps
---@return integer? runs of the shrinker
function finding.shrunk(runner, handlers, options)
  options = options or {}
  local failure = runner.failure
  if not failure then
    return nil
  elseif failure.kind == "unusable" or failure.kind == "commands" then
    return { kind = failure.kind, text = failure.text }
  end
  -- The lines and warnings of these attempts are no part of the report.
  local other = Runner.new(runner.path, tables.copy(runner.options),
    tables.copy(runner.mode, { counts_lines = false }))
  other.options.progress = options.progress or runner.options.progress
  other.has_memory = runner.has_memory
  local steps, small, runs = marked_steps(runner), nil, 0
  other:reset()
  origins.learn(handlers, other, (replay.run(other, steps, handlers)))
  for _, is_thorough in ipairs { false, true } do
    if not (small or options.is_whole) then
      small, runs = finding.shrink(other, steps, failure.key, handlers,
        is_thorough)
    end
  end
  other:reset(true)
  steps = replay.run(other, small or steps, handlers, true)
  local report = finding.at(runner, failure)
  if options.is_searched and other.failure then
    report = finding.at(other, other.failure)
  end
  report.calls, report.is_confirmed = #steps, other.failure ~= nil
  if other.failure then
    report.story = story.of_failure(other, steps)
  else
    report.story = story.of_failure(runner, {})
  end
  report.spec = spec.of(other, steps, handlers, other.failure or failure)
  other:close()
  return report, steps, runs
end

return finding
