-- SPDX-License-Identifier: MIT
--
-- seed.lua - runs one seed of a scenario for luaraft chaos, reports the result,
-- and saves the files of the run if it has failed or --keep is given.

local chaos = require "raft.chaos"
local core = require "raft.core"
local describe = require "raft.internal.cli.test.chaos.describe"
local directory = require "raft.internal.chaos.directory"
local doubts = require "raft.internal.checker.doubts"
local evidence = require "raft.internal.chaos.directory.evidence"
local exit_code = require "raft.internal.support.exit_code"
local limits = require "raft.internal.support.user_code.limits"
local replay = require "raft.internal.cli.test.chaos.replay"
local scenario_result = require "raft.internal.harness.scenario.result"
local scenario_subject = require "raft.internal.harness.scenario.result.subject"
local scratch = require "raft.internal.cli.test.chaos.scratch"
local totals = require "raft.internal.cli.test.sim.totals"
local verdict = require "raft.internal.harness.scenario.verdict"
local warnings = require "raft.internal.member.watcher.warnings"

local chaos_seed = {}

local FAILED = exit_code.FAILED

-- In a run that lasts longer than this, members by default do not log each
-- network message, because the logs would fill the disk.
local LONG_US = 3600 * 1000 * 1000

-- Builds a name such as "bank-7-chaos" for the file bank.lua and seed 7.
local function base_name(subject, seed)
  local name = subject.label:gsub("^.*/", ""):gsub("%.lua$", "")
    :gsub("[^%w_%-]", "_")
  return ("%s-%.0f-chaos"):format(name, seed)
end

-- Returns the log level of the members: that of --level, or by default "info"
-- for tours and runs longer than LONG_US, and "wire" for all others.
local function level_of(subject, args)
  local us = args.time or subject.duration or 0
  return args.level or (subject.is_tour or us > LONG_US) and "info" or "wire"
end

-- Returns the directory in which a run is saved. A single run uses the --keep
-- directory if one is given. Otherwise each run gets a new directory.
local function place_of(subject, trial, args)
  if args.keep and not args.several then
    return args.keep
  end
  local name = base_name(subject, trial.seed)
  return directory.new(args.keep and args.keep .. "/" .. name or name)
end

-- Saves the files of a run.
---@return string? directory nil: the files could not be saved
local function keep(io, subject, trial, args)
  local to = place_of(subject, trial, args)
  local ok, message = directory.write { run = trial.run, result = trial.result,
    head = trial.head, from = trial.dir, to = to }
  if not ok then
    io.err("luaraft chaos: " .. tostring(message) .. "\n")
    return nil
  end
  io.text(("  kept: %s/summary.txt\n"):format(to))
  return to
end

-- Saves what the members have written in a run that ended with an error, as
-- when a service does not get ready.
local function keep_logs(io, subject, trial, args)
  if args.keep and core.file_look(trial.dir .. "/1.log") then
    local to = place_of(subject, trial, args)
    if directory.copy_members(trial.dir, to) then
      io.text(("  kept: %s/members\n"):format(to))
    end
  end
end

-- With fewer random calls than luaraft sim makes, chance explains why a handler
-- has never succeeded.
local ENOUGH_STEPS = 1200

local function excuse_handlers(result, list)
  local others = {}
  result.untested = {}
  for _, warning in ipairs(list) do
    if warning.kind == "never_succeeded" and warning.file then
      table.insert(result.untested, ("%s:%d"):format(warning.file,
        warning.line))
    else
      table.insert(others, warning)
    end
  end
  return others
end

-- Only the last run of a subject can tell that a handler never succeeds. A
-- timer that outlasts the runs is no mistake, so it counts only if it has run.
---@return string? excess why there are too many warnings
local function conclude_warnings(subject, result)
  if result.driven then
    subject.steps = (subject.steps or 0) + #result.driven.steps
  end
  for _, note in ipairs(result.watched or {}) do
    if note.noun ~= "timer" or note.count > 0 then
      warnings.merge(subject.notes, { note })
    end
  end
  if subject.is_over and result.ok and result.watched and not result.unchecked
  then
    local list = scenario_subject.warnings(subject, subject.notes)
    if result.driven and subject.steps < ENOUGH_STEPS then
      list = excuse_handlers(result, list)
    end
    result.warning_details = list
    return warnings.excess(list, subject.most_warnings)
  end
end

-- The last run of a subject gets the verdict on all its seeds.
local function conclude(subject, result)
  subject.is_over = result.seed >= subject.last_seed
    or core.now() >= subject.ends
  subject.doubted = doubts.merge(subject.doubted, result)
  local excess = conclude_warnings(subject, result)
  if subject.is_over then
    result.doubts = subject.doubted.doubts
    verdict.of_seeds { result = result, excess = excess, subject = subject,
      is_real = true }
  end
end

local function run_in(io, dir, subject, seed, args)
  local trial = { dir = dir, seed = seed }
  local endless = { violation = { name = "scenario", text = limits.CALL } }
  limits.last_words(FAILED, args.json and describe.json(subject, endless, seed)
    or scenario_result.headline(subject.label, seed,
      scenario_result.failure(endless)))
  trial.result = chaos.run(subject.scenario, {
    dir = dir, seed = seed, members = args.members, bug = subject.bug,
    duration = args.time and subject.duration
      and ("%.0fus"):format(args.time), port = args.port,
    level = level_of(subject, args), namespaces = args.namespaces or nil,
    tls = args.tls or subject.tls, plain = args.plain, owns_process = true,
    strict = args.strict, keeps_doubts = true,
    warn = function(text)
      io.err(("luaraft chaos: %s: %s\n"):format(subject.label, text))
    end,
    progress = describe.progress(io, subject, seed, subject.duration
      and (args.time or subject.duration)),
    watch = function(handle, result, cluster)
      conclude(subject, result)
      if args.keep or result.violation
         or result.unknown and result.history then
        trial.run = evidence.collect(handle, result, cluster,
          { title = ("%s, seed %.0f"):format(subject.label, seed) })
      end
    end })
  trial.head = describe.text(subject, trial.result, seed)
  return trial
end

-- Each cell of a tour is a test case, which is skipped if it has no verdict.
local function add_cells(suite, subject, trial)
  for _, cell in ipairs(trial.result.tour or {}) do
    local failure
    if cell.verdict ~= "ok" then
      failure = cell.is_bad and cell.verdict or "not applicable"
    end
    suite:add(("%s, seed %.0f: %s %s"):format(subject.label, trial.seed,
      cell.row, cell.fault), failure, cell.text or cell.verdict)
  end
end

-- Reports a run while its directory still exists, and returns the exit code.
local function report(io, subject, trial, args)
  local failure = scenario_result.failure(trial.result, trial.seed)
  local code, name, text = exit_code.OK, nil, nil
  args.all.totals[1].seeds = args.all.totals[1].seeds + 1
  if failure then
    code, name, text = failure.code, failure.name, failure.text
    totals.add_failure(args.all, name, code ~= exit_code.UNKNOWN)
  end
  io.text(trial.head)
  warnings.write(trial.result.warning_details or {})
  warnings.write_remarks(trial.result.watched or {})
  if subject.is_over and not failure then
    scenario_result.remark(subject.label, trial.result)
  end
  for _, warning in ipairs(trial.result.warning_details or {}) do
    args.all.warnings[warning.key] = true
  end
  if args.traceback and trial.result.traceback then
    io.text(trial.result.traceback .. "\n")
  end
  local kept = trial.run and keep(io, subject, trial, args)
  local saved = kept and replay.save(io, { subject = subject, dir = trial.dir,
    result = trial.result, kept = kept, level = level_of(subject, args) }, args)
  if trial.run and not kept and code ~= FAILED then
    code = math.max(code, FAILED)
    name, text = "cannot run", "the files of the run could not be kept"
  end
  args.suite:add(("%s, seed %.0f"):format(subject.label, trial.seed), name,
    text)
  add_cells(args.suite, subject, trial)
  if args.json then
    io.out(describe.json(subject, trial.result, trial.seed, kept, saved))
  end
  if saved and saved.small and saved.small.interrupted then
    error("interrupted", 0) -- only now, so that the reports have the failure
  end
  return code
end

---@param io { out: function, err: function, text: function,
--- progress: function }
---@param subject table the scenario (cli/test/sim/subjects.lua)
---@param seed integer
---@param args table the parsed command line
---@return integer exit_code
function chaos_seed.run(io, subject, seed, args)
  local claim = args.keep and directory.claim_of(args.keep)
  return scratch.with(claim, function(dir)
    local ok, trial = pcall(run_in, io, dir, subject, seed, args)
    io.progress(nil)
    if not ok then
      keep_logs(io, subject, { dir = dir, seed = seed }, args)
      error(trial, 0)
    elseif trial.result.interrupted and not trial.run then
      error("interrupted", 0) -- there is nothing to report
    end
    return report(io, subject, trial, args)
  end)
end

return chaos_seed
