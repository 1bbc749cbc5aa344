-- SPDX-License-Identifier: MIT
--
-- run.lua - the command luaraft sim: runs scenarios in the simulator.
--
-- In this file, a 'subject' is one scenario or profile to run
-- (subjects.lua). Subjects run one after the other; the seeds of one
-- subject may be divided among several processes (jobs.lua). After a
-- failure, the first line of output says what failed and with which seed, and
-- the second is the command that repeats it.

local cli_coverage = require "raft.internal.cli.test.coverage"
local core = require "raft.core"
local coverage = require "raft.coverage"
local exit_code = require "raft.internal.support.exit_code"
local jobs = require "raft.internal.cli.test.sim.jobs"
local json = require "raft.internal.support.json"
local machine_warnings = require "raft.internal.member.watcher.warnings"
local prints = require "raft.internal.support.user_code.prints"
local processes = require "raft.internal.harness.scenario.processes"
local recording = require "raft.internal.harness.scenario.result.recording"
local results = require "raft.internal.cli.test.sim.result"
local scenario_result = require "raft.internal.harness.scenario.result"
local scenario_subject = require "raft.internal.harness.scenario.result.subject"
local seed_ranges = require "raft.internal.cli.test.sim.seeds"
local shell = require "raft.internal.support.shell"
local sim_search = require "raft.internal.cli.test.sim.search"
local subjects = require "raft.internal.cli.test.sim.subjects"
local suite = require "raft.internal.cli.test.sim.suite"
local totals = require "raft.internal.cli.test.sim.totals"
local limits = require "raft.internal.support.user_code.limits"
local warnings = require "raft.internal.support.warnings"

local cli_sim = {}

local OK, FAILED = exit_code.OK, exit_code.FAILED
local USAGE, UNKNOWN = exit_code.USAGE, exit_code.UNKNOWN

-- ---- failures -------------------------------------------------------------

-- Says why a run has not passed. In the simulator, an inconclusive run has a
-- time too: that of its end.
local function failure_of(result, seed)
  local failure = scenario_result.failure(result, seed)
  if failure and failure.code == UNKNOWN then
    failure.time = result.now
  end
  return failure
end

-- Returns the command line that reproduces a failure.
local function again(subject, failure, args)
  local seeds = { "--seed", ("%.0f"):format(failure.seed) }
  if failure.seeds then
    seeds = { "--seeds", failure.seeds, failure.search }
  elseif failure.search then
    seeds = failure.search
  end
  return shell.line("%s", { "luaraft", "sim", subject.words, seeds,
    subjects.flags(args), args.strict and "--strict" or {},
    failure.is_twice and "--twice" or nil }).text
end

-- Describes a failure, with the command that repeats it.
local function describe(subject, failure, args)
  return scenario_result.headline(subject.label, failure.seed, failure)
    .. again(subject, failure, args) .. "\n" .. scenario_result.stderr(failure)
    .. machine_warnings.indented(failure.machine_traceback)
end

local function warnings_of(subject, total, failure)
  return (scenario_subject.warnings(subject, total.notes,
    failure ~= nil and not failure.seeds))
end

-- Returns the line that --json prints.
---@param artifacts { files: table?, story: raft.Story?, steps: string? } of
--- views
local function as_json(subject, total, failure, args, artifacts)
  local is_profile = subject.words[1] == "--profile"
  return results.line(failure, {
    file = not is_profile and subject.label or nil,
    profile = is_profile and subject.words[2] or nil,
    seeds = total.seeds, events = total.events,
    trace_hash = total.seeds == 1 and total.trace_hash or nil,
    commands = total.commands, commands_failed = total.commands_failed,
    commands_raised = total.commands_raised,
    commands_refused = total.commands_failed - total.commands_raised,
    warnings = warnings_of(subject, total, failure),
    simulated_us = total.simulated, faults = total.faults,
    driven = total.driven, coverage = coverage.summary(total.line_hits),
    nemeses = total.nemeses, files = core.map(artifacts.files or {}),
    command = failure and again(subject, failure, args),
    story = artifacts.story, search = total.search, upgrades = total.upgrades,
    sometimes = next(total.sometimes) and total.sometimes,
    steps_text = artifacts.steps ~= "" and artifacts.steps or nil,
  })
end

-- Sets the message to print if the process must exit because the user's code
-- hangs in a C function such as string.find, which cannot be interrupted.
local function prepare(subject, seed, args)
  local failure = { code = FAILED, name = "scenario", seed = seed,
                    text = limits.CALL, is_endless = true }
  limits.last_words(FAILED, args.lines
    and json.encode { failure = failure } .. "\n"
    or args.json and as_json(subject, totals.new(), failure, args, {})
    or describe(subject, failure, args))
end

local function print_failure(print_text, subject, failure, args)
  print_text(describe(subject, failure, args))
  if args.traceback and failure.traceback then
    print_text(failure.traceback .. "\n")
  end
end

-- ---- running --------------------------------------------------------------

-- Runs a seed twice. Returns the result of the first run and its failure, if
-- any. If the runs differ, a failure named "determinism" is returned instead.
local function run_twice(subject, seed)
  local twice = require "raft.internal.cli.test.sim.twice"
  local result, difference = twice.run(subject, seed)
  local failure = failure_of(result, seed)
  if difference then
    failure = { code = FAILED, seed = seed, name = "determinism",
                text = difference, time = result.now, is_twice = true }
  end
  return result, failure
end

local function run_seed(subject, seed, args)
  prepare(subject, seed, args)
  if args.twice then
    return run_twice(subject, seed)
  end
  local result = subject.run(seed)
  return result, failure_of(result, seed)
end

-- Runs the seeds of one scenario or profile, until one fails or the time is
-- over. Returns the failure, or nil.
local function sweep_here(subject, seeds, total, args, progress)
  local seed = seeds.first
  while seed <= seeds.last and not (args.ends and core.now() >= args.ends)
  do
    local result, failure = run_seed(subject, seed, args)
    totals.add(total, result, subject.start)
    if failure then
      return failure
    end
    seed = seed + 1
    processes.check_interrupt()
    progress(total)
  end
end

-- Gives the verdict on all seeds together, and keeps its remarks in the total.
local function failure_of_all(subject, seeds, total)
  total.doubted = scenario_subject.conclude(subject, total.notes, total.doubted)
  local failure = scenario_result.failure(total.doubted, seeds.first)
  if failure then
    failure.seeds = ("%.0f..%.0f"):format(seeds.first,
      seeds.first + total.seeds - 1)
    failure.search = total.search
      and { "--search-seed", ("%.0f"):format(total.search.seed) }
  end
  return failure
end

-- Ends the worker that runs the later seeds of a machine, if there is one.
local function stop_ahead(args)
  if args.ahead then
    args.ahead.process:close()
    args.ahead = nil
  end
end

-- The search follows the first default seed, since it finds more in the same
-- time than the others. A worker runs those meanwhile if a core is free, but
-- they count only after the search has passed. Without the sandbox there is
-- none, since such a machine may use files, which the two would share.
local function sweep_and_search(io, subject, seeds, total, args)
  local progress = totals.progress(io, subject, seeds, args.all)
  local function run_seeds(first, last)
    local part = { first = first, last = last }
    if jobs.count(args, part) > 1 then
      return jobs.sweep(subject, part, total, args, progress)
    end
    return sweep_here(subject, part, total, args, progress)
  end
  if not sim_search.is_wanted(subject, args) then
    total.omits_search = subject.is_machine and not args.no_search
    return run_seeds(seeds.first, seeds.last)
  end
  local last = seeds.last
  if seeds == subject.seeds then
    last = seeds.first
    if not args.search and not args.no_sandbox and jobs.cores(args) > 1 then
      args.ahead = jobs.start(subject, { first = last + 1, last = seeds.last },
        args)
    end
  end
  local failure = run_seeds(seeds.first, last)
  if not failure or failure.code == UNKNOWN then
    failure = sim_search.run(subject, total, args, io.progress) or failure
  end
  if failure or not args.ahead then
    return failure or run_seeds(last + 1, seeds.last)
  elseif not jobs.adopt(args.ahead, total) then
    return sweep_here(subject, { first = last + 1, last = seeds.last }, total,
      args, progress)
  end
end

local function sweep(io, subject, seeds, total, args)
  local all, count = args.all, seeds.last - seeds.first + 1
  if seeds.last == seed_ranges.UNLIMITED then
    count = math.huge
  end
  all.totals[#all.totals + 1], all.asked = total, all.asked + count
  args.ends = args.time and core.now() + args.time
  local failure = sweep_and_search(io, subject, seeds, total, args)
  stop_ahead(args)
  io.progress(nil)
  all.is_late = all.is_late or not failure and total.seeds < count
  if not failure and not args.lines then
    failure = failure_of_all(subject, seeds, total)
  end
  if failure then
    totals.add_failure(all, failure.name, failure.code ~= UNKNOWN)
  end
  return failure
end

-- Returns the function that prints human-readable text. With --json or --trace
-- json that text goes to stderr, so that stdout contains only JSON.
local function text_output(io, args)
  return (args.json or args.trace == "json") and io.err or io.out
end

local function explain(problem)
  if problem == processes.INTERRUPTED then
    return problem
  end
  return debug.traceback(tostring(problem))
end

-- Prints the result of a subject, and then shrinks its failure. Returns why an
-- output is missing, if one is.
local function report(output_to, subject, total, failure, args)
  local print_text = output_to.print_text
  if failure then
    print_failure(print_text, subject, failure, args)
  end
  print_text(totals.summary(total, subject, total.real_us))
  local list = warnings_of(subject, total, failure)
  machine_warnings.write(list)
  for _, warning in ipairs(list) do
    args.all.warnings[warning.key] = true
  end
  machine_warnings.write_remarks(total.notes)
  if total.search then
    sim_search.remark(total)
  end
  if not failure then
    scenario_result.remark(subject.label, total.doubted)
    print_text(recording.remark(subject))
  end
  prints.mute(true) -- the first run has already printed the scenario's output
  local ok, message =
    require("raft.internal.cli.test.sim.views").show(output_to,
    subject, failure and failure.seed or seed_ranges.of(subject, args).first,
    args, failure)
  prints.mute(false)
  return not ok and message or nil
end

local function run_one(io, subject, args)
  if args.lines and args.search then
    prints.mute(true)
    io.out("\n" .. totals.encode(
      sim_search.here(subject, args, args.search_seed)) .. "\n")
    return OK
  end
  local total, began = totals.new(), core.now()
  local seeds = seed_ranges.of(subject, args)
  local failure = sweep(io, subject, seeds, total, args)
  local code = failure and failure.code or OK
  if args.lines then
    totals.pack(total)
    io.out(json.encode { total = total, failure = failure } .. "\n")
    return code
  end
  coverage.discount(total.line_hits,
    machine_warnings.refused_writes(total.notes))
  total.real_us = core.now() - began
  local output_to = { io = io, progress = io.progress, files = {},
    print_text = args.suite:tee(text_output(io, args)),
    line_hits = total.line_hits }
  -- Ctrl-C ends the shrinking, but JUnit and JSON still get the failure.
  local is_done, message = xpcall(function()
    return report(output_to, subject, total, failure, args)
  end, explain)
  local problem = failure
  if is_done and message then
    io.err("luaraft sim: " .. message .. "\n")
    code = code == OK and FAILED or code
    problem = problem or { name = "cannot run", text = message }
  end
  args.suite:add(subject.label, (problem or {}).name, (problem or {}).text)
  if args.json then
    io.out(as_json(subject, total, failure, args, output_to))
  end
  if not is_done then
    error(message, 0)
  end
  return code
end

local function run_all(io, list, args)
  local code = OK
  for _, subject in ipairs(list) do
    code = exit_code.worse(code, run_one(io, subject, args))
  end
  return code
end

-- Reports the lines of all subjects together. A failure ends the seeds early,
-- so the share means little after one.
local function conclude_lines(io, args, code)
  local hits, print_text = {}, args.suite:tee(text_output(io, args))
  for _, total in ipairs(args.all.totals) do
    coverage.add(hits, total.line_hits)
  end
  local summary = coverage.summary(hits)
  local problem = cli_coverage.write(args, hits)
  if code ~= FAILED then
    print_text(coverage.text(summary))
    problem = problem or cli_coverage.shortfall(args, summary)
  end
  if args.json and (args.min_coverage or args.lcov) then
    io.out(json.encode { type = "coverage", coverage = summary, text = problem,
      ok = code ~= FAILED and not problem } .. "\n")
  end
  if not problem then
    return code
  end
  print_text("coverage: " .. problem .. "\n")
  totals.add_failure(args.all, "coverage", true)
  args.suite:add("coverage", "coverage", problem)
  return exit_code.worse(code, FAILED)
end

--- Runs luaraft sim, which plays scenarios or profiles in the simulator.
---@param io { out: function, err: function, progress: function? } the output
--- functions
---@param args table the parsed command line
---@return integer exit_code
function cli_sim.run(io, args)
  local list, message
  args.suite, message = suite.open("luaraft sim", args)
  if not args.suite then
    io.err("luaraft sim: " .. message .. "\n")
    return USAGE
  end
  warnings.mute(args.lines == true)
  list, message = subjects.of(args)
  if args.json and args.trace == "text" then
    list, message = nil, "expected --trace json beside --json, got text"
  end
  if list and not args.lines then
    local _, why =
      require("raft.internal.cli.test.sim.views").check_places(args)
    message = why or sim_search.problem(list, args)
      or cli_coverage.write(args)
    list = not message and list or nil
  end
  if not list then
    io.err("luaraft sim: " .. message .. "\n")
    return args.suite:close(io, USAGE, message)
  end
  local quiet = { out = io.out, err = io.err,
                  progress = io.progress or function(_) end }
  args.all = totals.new_all()
  core.sim_interrupt(true)
  local ok, code = xpcall(function()
    return run_all(quiet, list, args)
  end, explain)
  stop_ahead(args)
  core.sim_interrupt(false)
  quiet.progress(nil)
  if not ok and code == processes.INTERRUPTED then
    io.err("luaraft sim: interrupted; " .. totals.last_line(args.all))
    code = next(args.all.failures) and FAILED or UNKNOWN
    return args.suite:close(io, code, "interrupted")
  elseif not ok then
    error(code, 0)
  end
  if not args.lines then
    code = conclude_lines(io, args, code)
    text_output(io, args)(totals.last_line(args.all))
  end
  return args.suite:close(io, code)
end

return cli_sim
