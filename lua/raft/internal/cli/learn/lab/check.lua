-- SPDX-License-Identifier: MIT
--
-- check.lua - luaraft lab check: runs stages, and reports on each scenario.

local check = require "raft.lab.check"
local core = require "raft.core"
local course = require "raft.lab.course"
local file_tree = require "raft.internal.support.file_tree"
local directory = require "raft.lab.directory"
local json = require "raft.internal.support.json"
local lesson = require "raft.lab.lesson"
local output = require "raft.internal.support.output"
local schedule = require "raft.schedule"
local shell = require "raft.internal.support.shell"
local suite = require "raft.internal.cli.test.sim.suite"

local check_command = {}

local OK, FAILED, USAGE = 0, 1, 2
local FAILURE_FILE = "failure.lua"

-- ---- the installed stage files ----------------------------------------------

-- Writes an installed scenario to .stages/, in place of whatever is there. It
-- lies as deep as those in stages/, so it names the program alike, and it
-- stays, since failure.lua refers to it. No link of a learner is followed.
local function install(dir, language, name)
  local path = dir .. "." .. name
  local parent = path:match "^(.*)/"
  for _, step in ipairs { dir .. ".stages", parent } do
    if core.file_link(step) and not os.remove(step) then
      return nil, "cannot remove the link " .. step
    end
  end
  os.remove(path)
  if core.file_link(path) then
    return nil, "cannot remove the link " .. path
  end
  file_tree.make(parent) -- writing reports a failure
  return output.write(path, "own", { directory.stage_text(language, name) })
end

-- Returns the file that stands for a scenario, relative to the directory.
local function file_of(job, name)
  if not job.args.installed and core.file_look(job.dir .. name) then
    return name
  end
  local ok, message = install(job.dir, job.language, name)
  if ok then
    return "." .. name
  elseif job.args.installed then
    return nil, message
  end
  return name -- a read-only directory of an earlier release; see check.load
end

-- ---- one scenario -----------------------------------------------------------

-- Writes the shrunk run. Returns the arguments of luaraft sim that repeat it.
-- The file keeps a check's first failure, so that its commands stay true.
local function save(job, file, failure)
  local small, path = failure.small, job.dir .. FAILURE_FILE
  if small and not job.has_saved then
    small.name, small.of = ("%s, seed %d"):format(file, failure.seed), file
    if output.write(path, "schedule", { schedule.text(small) }) then
      job.has_saved = true
      return shell.typed(path)
    end
  end
  return ("%s --seed %d"):format(shell.typed(job.dir .. file), failure.seed)
end

local function print_failure(job, line, file, failure)
  local words = save(job, file, failure)
  job.say(("  %s fails with seed %d\n\n%s"):format(file, failure.seed,
    lesson.text(failure))
    .. ("Step through it in the browser:\n  luaraft play %s\n"):format(words)
    .. ("Every message, as a picture or as text:\n"
    .. "  luaraft sim %s --no-shrink --view\n"
    .. "  luaraft sim %s --no-shrink --trace text\n"
    .. "Stage %d fails. Its page is %s%sREADME.md.\n"):format(words, words,
      line.stage, job.dir, course.folder(line.stage)))
end

local function counted(count, noun)
  if count == 1 then
    return "1 " .. noun
  end
  return ("%d %ss"):format(count, noun)
end

local function cannot_run(job, line, message)
  local text = tostring(message):gsub("^[^\n]-stages/%d+/%.%./%.%./",
    function() return job.dir end, 1)
  line.failure = { name = "cannot run", text = text }
  job.complain("luaraft lab: " .. text .. "\n")
  return USAGE
end

-- Runs the scenario of a line of --json, and fills in the result.
local function run_scenario(job, line)
  local file, message = file_of(job, line.scenario)
  if not file then
    return cannot_run(job, line, message)
  end
  local scenario, why = check.load(job.dir .. file,
    directory.stage_text(job.language, line.scenario))
  if not scenario then
    return cannot_run(job, line, why)
  end
  local progress = job.console.progress or function(_) end
  local failure, costs, missed, awaited, is_script = check.run(scenario,
    line.seeds, function(text) progress(("  %s: %s"):format(file, text)) end)
  progress(nil)
  if failure then
    local violation = assert(failure.later or failure.result.violation)
    line.failure = { name = violation.name, text = violation.text,
      seed = failure.seed }
    if failure.finding then
      line.failure.rule = failure.finding.rule.name
    end
    print_failure(job, line, file, failure)
    return FAILED
  end
  costs = assert(costs)
  line.costs = costs
  if missed then
    line.missed, line.awaited, job.missed = missed, awaited, job.missed + 1
    job.say(("  %s proves nothing: its situation did not come about\n"
      .. "    %s waited in vain for %s\n"):format(file, missed, awaited))
    return OK
  elseif is_script then
    job.is_reached[line.stage] = true
  end
  job.say(("  %s passes %s (the first: %s, %s, %s)\n"):format(file,
    counted(line.seeds, "seed"), counted(costs.messages, "message"),
    counted(costs.bytes, "byte"), counted(costs.syncs, "sync")))
  return OK
end

-- ---- stages -----------------------------------------------------------------

local function add_case(job, line)
  if line.failure then
    job.suite:add(line.scenario, line.failure.name, line.failure.text)
  elseif line.missed then
    job.suite:add(line.scenario, "not applicable",
      line.missed .. " waited in vain for " .. line.awaited)
  else
    job.suite:add(line.scenario)
  end
  if job.args.json then
    line.ok = not line.failure
    job.console.out(json.encode(line) .. "\n")
  end
end

local function run_stage(job, number)
  local worst, missed_before = OK, job.missed
  job.say(("Stage %d: %s\n"):format(number, course.stages[number].title))
  for _, row in ipairs(course.stages[number]) do
    local line = { stage = number, seeds = job.args.seeds or row[2],
      scenario = course.folder(number) .. row[1] .. ".lua" }
    worst = math.max(worst, run_scenario(job, line))
    add_case(job, line)
    if worst ~= OK and not job.goes_on then
      return worst
    end
  end
  -- A correct Raft may avoid a situation, even if the stage has no other.
  local missed = job.missed - missed_before
  if worst == OK and missed > 1 and not job.is_reached[number] then
    local text = ("all its %d scripts proved nothing"):format(missed)
    job.say(("Stage %d fails: %s. See above what they waited for.\n"):format(
      number, text))
    add_case(job, { stage = number, seeds = 0, scenario = course.folder(number),
      failure = { name = "no verdict", text = text } })
    return FAILED
  end
  return worst
end

local function run_stages(job, first, last)
  local worst = OK
  for number = first, last do
    worst = math.max(worst, run_stage(job, number))
    if worst ~= OK and not job.goes_on then
      break
    end
  end
  return worst
end

local function praise(job, only)
  local text = "All stages pass"
  if only then
    text = ("Stage %d passes"):format(only)
  end
  if job.missed > 0 then
    text = ("%s, but %s proved nothing"):format(text,
      counted(job.missed, "scenario"))
  end
  if only and only < #course.stages then
    return ("%s. Next: %s%sREADME.md\n"):format(text, job.dir,
      course.folder(only + 1))
  end
  return text .. ".\n"
end

--- Runs one stage, or all.
---@param console raft.cli.Console
---@param args table the parsed command line
---@param dir string with a slash at the end, or ""
---@param language LabLanguage? nil: the directory is none of the course
---@param only integer? the stage
---@return integer exit_code
function check_command.run(console, args, dir, language, only)
  local reports, message = suite.open("luaraft lab",
    { junit = args.junit, files = {} })
  if not reports then
    console.err(("luaraft lab: %s\n"):format(message))
    return USAGE
  elseif not language then
    message = ("check: expected the files of the course in %s: go to its"
      .. " directory, or make one with luaraft lab new DIR"):format(
      args.dir or "the current directory")
    console.err(("luaraft lab: %s\n"):format(message))
    return reports:close(console, USAGE, message)
  end
  local say = console.out
  if args.json or args.junit and output.is_stdout(args.junit) then
    say = console.err
  end
  local job = { console = console, args = args, dir = dir, missed = 0,
    language = language, suite = reports, say = reports:tee(say),
    is_reached = {}, -- by stage: whether a script has reached its situation
    goes_on = args.json or args.junit, -- after a failure
    complain = reports:tee(console.err) }
  local code = run_stages(job, only or 1, only or #course.stages)
  if code == OK then
    say(praise(job, only))
  end
  return reports:close(console, code)
end

return check_command
