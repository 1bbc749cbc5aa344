-- SPDX-License-Identifier: MIT
--
-- lint.lua - tests whether a machine computes the same state on every member.
--
-- The tests apply random commands to three instances of the machine, replay
-- them on a fresh instance, and restore snapshots (lint/drive.lua). Then they
-- run a simulated cluster whose members crash, restart and pause. On request, a
-- search for failing calls follows (lint/search.lua).
--
-- The tests end with the first problem, since later ones usually follow from
-- it. The same files, seed and number of commands give the same report, unless
-- the time limit ends the tests early.

local Commands = require "raft.lint.commands"
local Drive = require "raft.lint.drive"
local core = require "raft.core"
local coverage = require "raft.coverage"
local random = require "raft.support.random"
local lint_source = require "raft.lint.source"
local migration = require "raft.lint.migration"
local options = require "raft.support.options"
local replay = require "raft.lint.replay"
local slips = require "raft.lint.slips"
local subject = require "raft.testing.subject"
local waits = require "raft.lint.waits"
local shell = require "raft.support.shell"

local lint = {}

---@class raft.lint.Options
---@field machine string a module name or the path of a Lua file
---@field machine_options any? what the machine's new() receives
---@field commands integer? how many commands are generated; default 500
---@field seed integer? the seed of the commands; default 1
---@field time string? processor time for all tests; default "10s"
---@field sandbox boolean? whether the machine runs in the sandbox; default true
---@field strict boolean? whether a warning counts as a problem; default false
---@field search string? processor time for a search for failing calls, after
--- the tests
---@field search_calls integer? the most calls of that search
---@field progress fun(text: string)? called during that search

local SCHEMA = {
  machine = { "string", required = true },
  machine_options = { "any" },
  commands = { "whole", min = 1, default = 500 },
  seed = { "whole", min = 0, default = 1 },
  time = { "duration", default = "10s" },
  sandbox = { "boolean", default = true },
  strict = { "boolean" },
  search = { "duration" },
  search_calls = { "whole", min = 1 },
  progress = { "function" },
}

-- After these findings a search still runs, to find a short example.
local IS_SEARCHED = { invariant = true, runaway = true, halts = true,
  tick = true }

local CLUSTER_COMMANDS = 60 -- commands that the simulated cluster applies

-- Crashes or pauses one member for a while, or restarts all of them.
local function inject_fault(cluster, generator)
  local id = generator:number(3)
  local kind = generator:number(3)
  if kind == 1 then
    cluster:crash(id)
    cluster:sleep(("%dms"):format(generator:number(300)))
    cluster:restart(id)
  elseif kind == 2 then
    cluster:pause(id)
    cluster:sleep(("%dms"):format(generator:number(700)))
    cluster:resume(id)
  else
    for _, member in ipairs(cluster:members()) do
      cluster:crash(member)
    end
    for _, member in ipairs(cluster:members()) do
      cluster:restart(member)
    end
  end
end

-- Returns a scenario function that proposes random commands and injects faults.
-- It counts the commands in progress.count.
local function new_run(commands, generator, has_time, progress)
  return function(cluster)
    local clients = { [""] = cluster:client() }
    for _ = 1, CLUSTER_COMMANDS do
      local command, message = commands:next()
      if message or not has_time() then
        break
      end
      local caller = commands:caller() or ""
      clients[caller] = clients[caller] or cluster:client { caller = caller }
      clients[caller]:try("propose", command, { timeout = "5s" })
      progress.count = progress.count + 1
      if generator:number(6) == 1 then
        inject_fault(cluster, generator)
      end
    end
  end
end

-- Applies commands in a simulated cluster with faults. The simulator compares
-- the states of the members.
---@return true? ok
local function test_cluster(drive, path, given, commands, has_time)
  local progress = { count = 0 }
  local made = require("raft.scenario") {
    name = "lint", nodes = 3, machine = path, sandbox = given.sandbox,
    machine_options = given.machine_options, options = { apply_us = 2000 },
    run = new_run(commands, random.new(given.seed + 1), has_time, progress),
  }
  local result = made:run { seed = given.seed, lines = true }
  coverage.add(drive.lines, result.line_hits)
  drive.cluster_commands = progress.count
  drive.watchers:note(result.watched)
  if result.violation and result.violation.name == "invariant" then
    return drive:found_broken(result.violation.text, result.violation.traceback)
  elseif result.violation then
    local problem = subject.size_problem { machine = path,
      sandbox = given.sandbox, options = given.machine_options }
    if problem then
      return drive:found("unusable", problem)
    end
    return drive:found("diverges", "in a cluster with crashes: "
      .. result.violation.text)
  end
  return true
end

-- Runs all tests up to the first problem.
---@return true? ok nil: drive.finding is the problem
local function run_tests(drive, path, given, commands)
  local ends = os.clock() + given.time / 1e6
  local function has_time()
    drive.is_late = os.clock() >= ends
    return not drive.is_late
  end
  return drive:members(commands, given.commands, has_time)
    and drive:check_commands()
    and replay.test_replay(drive)
    and replay.test_snapshots(drive)
    and replay.test_questions(drive, commands)
    and replay.test_growth(drive)
    and migration.test(drive)
    and waits.test(drive, commands, has_time)
    and test_cluster(drive, path, given, commands, has_time)
    and drive:check_failures()
end

local function maybe_search(drive, given)
  if (given.search or given.search_calls)
     and (not drive.finding or IS_SEARCHED[drive.finding.kind]) then
    core.sim_interrupt(true) -- Ctrl-C must not lose what was found so far
    local ok, result = pcall(require("raft.lint.search").run, drive)
    core.sim_interrupt(false)
    if not ok then
      error(result, 0)
    end
    return result
  end
end

-- Collects remarks, which do not fail the lint. They cover tests that could not
-- run, and uses of functions that may behave differently on each member.
local function remarks_of(path, given, drive, commands)
  local remarks = {}
  if not given.sandbox then
    for _, use in ipairs(lint_source.unsteady(commands.text)) do
      remarks[#remarks + 1] = { place = ("%s:%d"):format(path, use.line),
        text = use.name .. ": " .. use.why }
    end
    remarks[#remarks + 1] = { place = path, text = "without the sandbox, the"
      .. " source is not checked for undeclared names and similar slips" }
  end
  local line = lint_source.second_result(commands.text or "")
  if line or drive.has_second_result then
    remarks[#remarks + 1] = {
      place = line and ("%s:%d"):format(path, line) or path,
      text = "a second result is dropped: the client gets the first, even nil,"
        .. " as a success; return a table, or refuse with error(message, 0)" }
  end
  for _, text in ipairs(commands.handlers:misordered()) do
    remarks[#remarks + 1] = { place = path, text = text }
  end
  if drive.stateless then
    remarks[#remarks + 1] = { place = path, text = "neither digest() nor"
      .. " snapshot(): states were not compared" }
  elseif drive.takes_none then
    remarks[#remarks + 1] = { place = path, text = "no snapshot() with"
      .. " restore(): restoring was not tried" }
  end
  if drive.first_error then
    remarks[#remarks + 1] = { place = path, text = ("%d of %d commands fail;"
      .. " the first at entry %d: %s"):format(drive.errors, #drive.entries,
      drive.first_error.index, drive.first_error.text) }
  end
  if drive.is_late then
    remarks[#remarks + 1] = { place = path, text = "the time ran out, so some"
      .. " calls were not tried; raise --limit-time, or lower --commands" }
  end
  if commands.refusal then
    remarks[#remarks + 1] = { place = path, text = "no question was answered;"
      .. " the first: " .. commands.refusal }
  end
  return remarks
end

--- A 'finding' may have the 'command' that revealed it, that command's log
--- 'index', its 'caller', and the command as JSON in 'shown'. A finding of the
--- search has the text of a 'spec' with so many 'calls', and 'is_confirmed' if
--- that spec fails.
---@class raft.lint.Report
---@field ok boolean no problem was found
---@field finding table? the first problem, with its 'kind' (such as "diverges")
--- and a 'text'
---@field search { calls: integer, seconds: number, interrupted: true? }? how
--- far the search has come
---@field machine string path of the machine's file
---@field seed integer the seed of the commands
---@field commands integer number of commands applied to the three machine
--- instances that are compared
---@field errors integer how many of these commands raised an error
---@field raised integer how many of those errors were no refusals
---@field warnings raft.Warning[] likely mistakes in the machine
---@field cluster_commands integer number of commands applied in the simulated
--- cluster
---@field instructions integer the highest instruction count of any command
---@field coverage raft.coverage.Summary? which lines ran
---@field line_hits raft.coverage.File[]? how often each line ran, for
--- raft.coverage.add
---@field remarks { place: string, text: string }[] further hints, each with its
--- place in the source

--- Tests a machine with generated commands, and reports the first problem
--- found.
---@param given raft.lint.Options
---@return raft.lint.Report? report nil: there is no such machine
---@return string? message
function lint.run(given)
  given = options.check("raft.lint", given, SCHEMA, 2)
  local machine, path = subject.find(given.machine)
  if not machine then
    return nil, path
  end
  local drive = Drive.new(machine, given)
  local commands = Commands.new(machine, given)
  local ran, problem = pcall(run_tests, drive, machine, given, commands)
  local remarks = remarks_of(path, given, drive, commands)
  if given.sandbox and drive.handles[1] then
    drive.watchers:note(slips.find(drive.handles[1]))
    if not drive.finding then
      slips.remark_on_indexes(drive.handles[1], path, remarks)
    end
  end
  local searched = ran and maybe_search(drive, given) or nil
  local warned, raised, guesses = drive.watchers:conclude(drive.finding)
  for _, remark in ipairs(guesses) do
    remarks[#remarks + 1] = remark
  end
  drive:close()
  commands:close()
  if not ran then
    error(problem, 0)
  end
  if given.strict and warned[1] and not drive.finding then
    drive:found("strict", ("expected no warnings, got %d"):format(#warned))
  end
  local finding = drive.finding
  if finding and finding.index then
    finding.shown = Drive.show(finding.command)
  elseif finding and finding.kind == "unusable"
     and require("raft.scenario.kind").of(path) == "scenario" then
    finding.text = ("%s is a scenario, not a machine; run it with: luaraft sim"
      .. " %s"):format(path, shell.typed(path))
  end
  return {
    ok = finding == nil, machine = path, seed = given.seed,
    commands = #drive.entries, errors = drive.errors,
    cluster_commands = drive.cluster_commands or 0,
    instructions = drive.worst.instructions, finding = finding,
    remarks = remarks, raised = raised, warnings = warned,
    coverage = coverage.summary(drive.lines), line_hits = drive.lines,
    search = searched,
  }
end

return lint
