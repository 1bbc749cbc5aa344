-- SPDX-License-Identifier: MIT
--
-- search.lua - runs the search (fuzz/search.lua) for luaraft sim MACHINE.

local core = require "raft.core"
local coverage = require "raft.coverage"
local exit_code = require "raft.internal.support.exit_code"
local jobs = require "raft.internal.cli.test.sim.jobs"
local printable = require "raft.internal.support.printable"
local prints = require "raft.internal.support.user_code.prints"
local processes = require "raft.internal.harness.scenario.processes"
local seed_ranges = require "raft.internal.cli.test.sim.seeds"
local stderr = require "raft.internal.support.warnings"
local tables = require "raft.internal.support.tables"
local totals = require "raft.internal.cli.test.sim.totals"
local warnings = require "raft.internal.member.watcher.warnings"

local sim_search = {}

-- These options ask for certain runs, and so omit the default search. An option
-- that only shows a run must not be here, since it would change the verdict.
local OF_RUNS = { "seed", "seeds", "time", "shard", "upgrade_from", "twice",
  "bug" }
local SEED_DISTANCE = 999983 -- between the searches of two processes

local function is_asked(args)
  return (args.search or args.search_steps or args.search_seed) ~= nil
end

--- Returns what is wrong with the options of the search, or nil.
---@param list table[] the subjects
---@param args table the parsed command line
---@return string?
function sim_search.problem(list, args)
  if not is_asked(args) then
    return nil
  elseif args.no_search then
    return "expected --no-search or an option of the search, got both"
  end
  for _, subject in ipairs(list) do
    if subject.is_machine then
      return nil
    end
  end
  return "expected a machine to search, got only scenarios; use --time for them"
end

---@param subject table see subjects.lua
---@param args table the parsed command line
---@return boolean
function sim_search.is_wanted(subject, args)
  for _, name in ipairs(OF_RUNS) do
    if args[name] and not is_asked(args) then
      return false
    end
  end
  return subject.is_machine == true and not args.no_search
end

--- Searches in this process.
---@param subject table
---@param args table the parsed command line
---@param seed integer
---@param progress fun(text: string)?
---@return table report a raft.fuzz.SearchResult, with plain values of its
--- raft.fuzz.Searched
function sim_search.here(subject, args, seed, progress)
  local options = { machine = subject.label, sandbox = not args.no_sandbox,
    machine_options = args.machine_options and args.machine_options.value,
    seed = seed, search = args.search, search_steps = args.search_steps,
    progress = progress }
  local result, searched = require("raft.internal.fuzz.search").run(options)
  local report, runner = tables.copy(result, searched), searched.runner
  report.seed, options.progress = seed, nil
  report.runner = result.ended == "failure" and { path = runner.path,
    options = options, mode = runner.mode, steps = runner.steps, log = {},
    failure = runner.failure, has_memory = runner.has_memory } or nil
  return report
end

local function flags_of(seed, steps)
  return { "--search-seed", ("%.0f"):format(seed),
    steps and { "--search-steps", ("%.0f"):format(math.max(steps, 1)) }
      or nil }
end

-- Returns the report of each process. A failure is in the last one.
local function search_all(subject, args, seed, progress)
  local count = args.search and jobs.cores(args) or 1
  if count == 1 then
    return { sim_search.here(subject, args, seed, progress) }
  end
  local lines, reports, began = {}, {}, core.now()
  for i = 1, count do
    lines[i] = { subject.words, "--search", ("%.0fus"):format(args.search),
      flags_of(seed + (i - 1) * SEED_DISTANCE, args.search_steps) }
  end
  jobs.race(lines, function(text)
    reports[#reports + 1] = totals.decode(text)
    return reports[#reports].runner ~= nil
  end, function()
    progress(("searching for %.0f s in %d processes"):format(
      (core.now() - began) / 1e6, count))
  end)
  return reports
end

local function add_report(total, report)
  local sum = total.search
  sum.calls = sum.calls + report.calls
  total.search_us = (total.search_us or 0) + report.seconds * 1e6
  sum.ended = report.ended
  sum.too_large = sum.too_large or report.is_too_large
  totals.sum(sum.handlers, report.succeeded.command)
  totals.sum(sum.timers, report.succeeded.timer)
  totals.sum(sum.refusals, report.refusals)
  sum.invariants = report.invariants
  coverage.add(total.line_hits, report.line_hits)
  warnings.merge(total.notes, report.warnings, math.max)
  for _, note in ipairs(total.notes) do
    local names = report.succeeded[note.noun] or {}
    if note.outcome == "defined" and names[note.name] then
      note.outcome = "ok"
    end
  end
  if report.remark then
    sum.remarks[1] = printable.line(report.remark)
  end
end

local function failure_of(subject, report, args)
  local repeated =
    require("raft.internal.fuzz.save.finding").repeated(report.runner)
  local found = repeated or report.runner.failure
  local flags = flags_of(report.seed, report.calls)
  local first = seed_ranges.of(subject, args).first
  if first ~= subject.seeds.first then -- which has not run, and might fail
    flags = { "--seed", ("%.0f"):format(first), flags }
  end
  return { code = exit_code.FAILED, name = found.kind, seed = report.seed,
    text = printable.line(found.text), machine_traceback = found.traceback,
    runner = report.runner, search = flags }
end

--- Searches. A failure is printed first, and views.lua shrinks it afterwards.
---@param subject table
---@param total table gets 'search' and 'search_us'
---@param args table the parsed command line
---@param show fun(text: string?) shows the progress
---@return table? failure a RunFailure with the 'runner' that has failed, and
--- the options that repeat it as 'search'
function sim_search.run(subject, total, args, show)
  local function progress(text)
    show(subject.label .. ": " .. text)
  end
  local first = seed_ranges.of(subject, args).first
  local seed = math.floor((first - 1) % SEED_DISTANCE + 1)
  if args.search_seed then
    seed = args.search_seed + (args.shard and args.shard.number - 1 or 0)
  end
  total.search = { seed = seed, calls = 0, handlers = core.map {},
    timers = core.map {}, refusals = core.map {}, invariants = 0,
    remarks = {} }
  for name in pairs(total.driven and total.driven.handlers or {}) do
    total.search.handlers[name] = 0
  end
  local failure
  prints.mute(true)
  for _, report in ipairs(search_all(subject, args, seed, progress)) do
    add_report(total, report)
    if report.runner then
      failure = failure_of(subject, report, args)
    end
  end
  prints.mute(false)
  if not failure then
    processes.check_interrupt()
  end
  return failure
end

--- Writes the remarks of the search to stderr.
---@param total table
function sim_search.remark(total)
  for _, text in ipairs(total.search.remarks) do
    stderr.once(text, nil, "remark")
  end
end

return sim_search
