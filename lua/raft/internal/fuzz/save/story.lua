-- SPDX-License-Identifier: MIT
--
-- story.lua - adds a story to a finding or a warning of lint.
--
-- A story shows the user, entry by entry, what has led to a failure.
-- member/state/story.lua tells it by replaying a log, so this file converts a
-- runner's log to that form, and inserts the queries, which no log holds.

local bare = require "raft.machine.bare"
local migration = require "raft.internal.fuzz.compare.migration"
local state_story = require "raft.internal.member.state.story"
local version = require "raft.internal.member.upgrade.version"

local story = {}

local INSTRUCTIONS_MAX = 10000000 -- as in the runner

-- Merges the entries of a runner's log, up to 'last', with the queries among
-- its played steps.
---@return raft.story.Entry[]
local function entries_of(log, last, steps)
  local entries, step = {}, 1
  for at = 1, last do
    local entry = log[at]
    table.insert(entries, { kind = entry.elapsed and "tick" or "command",
      index = entry.index, time = entry.time, random = entry.random,
      client = entry.client, elapsed = entry.elapsed,
      bytes = version.encode(entry.command) })
    while steps[step] and steps[step].entries <= at do
      if steps[step].verb == "query" then
        table.insert(entries, { kind = "query", index = entry.index,
          time = entry.time, client = steps[step].caller,
          bytes = version.encode(steps[step].value) })
      end
      step = step + 1
    end
  end
  return entries
end

local function machine_of(runner)
  local options = runner.options
  return { machine = runner.path, sandbox = options.sandbox,
    options = options.machine_options, instructions = INSTRUCTIONS_MAX,
    memory = 256 * 1024 * 1024, unsteady = options.seed * 1000 + 1 }
end

local function tell(runner, run)
  run.machine = machine_of(runner)
  return state_story.tell(run)
end

--- Tells the failure with which a runner's sequence has ended.
---@param runner raft.fuzz.Runner
---@param steps raft.fuzz.Played[] of that sequence; only queries are needed
---@return raft.Story?
function story.of_failure(runner, steps)
  local failure = assert(runner.failure)
  local run = { failure = failure.text, entries = entries_of(runner.log,
    failure.index or #runner.log, failure.index and {} or steps) }
  -- An invariant that exceeds a limit leaves no note.
  if failure.kind == "invariant" and failure.key ~= failure.kind
     and not failure.index then
    run.note_key = failure.key
  end
  return tell(runner, run)
end

--- Gives a finding the story of a log, up to the finding's 'index'.
---@param finding table
---@param runner raft.fuzz.Runner
---@param log table[]
---@return table finding
function story.add(finding, runner, log)
  finding.story = tell(runner, { failure = finding.text,
    entries = entries_of(log, finding.index or #log, {}) })
  return finding
end

-- Ends the entries of a run with an upgrade of the code to itself.
local function add_upgrade(run, runner)
  local code = bare.read(machine_of(runner), nil, function(machine)
    return machine:code()
  end)
  local last = run.entries[#run.entries]
  run.version = { code = code, number = migration.NUMBER }
  table.insert(run.entries, { kind = "upgrade", title = "to the same code",
    bytes = code, number = migration.NUMBER + 1, index = last.index + 1,
    time = last.time + 1 })
end

--- Tells what has led to a warning, if entries of the runner did.
---@param runner raft.fuzz.Runner
---@param warning raft.Warning
---@return raft.Story?
function story.of_warning(runner, warning)
  local log = runner.logs[warning.key] or {}
  local run = { failure = warning.text, entries = entries_of(log, #log, {}) }
  if warning.kind == "migrate" and log[1] then
    add_upgrade(run, runner)
  else
    run.note_key = warning.key
  end
  local told = tell(runner, run)
  return told and told.is_reproduced ~= false and told or nil
end

return story
