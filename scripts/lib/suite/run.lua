-- SPDX-License-Identifier: MIT
--
-- run.lua - runs stages in the order that they require, and reports on them.

local Directory = require "scripts.lib.suite.directory"
local Workers = require "scripts.lib.suite.workers"
local plan = require "scripts.lib.suite.plan"
local result = require "scripts.lib.suite.result"
local shell = require "raft.internal.support.shell"
local verdict = require "scripts.lib.suite.verdict"

local run = {}

---@class suite.Options
---@field dir string for logs and results
---@field command string the command that runs this level, for messages
---@field is_whole boolean whether the stages are all those of the level
---@field resume boolean? whether what has passed is left out
---@field seed string? default: that of the run that this one continues, or 1
---@field commit string of the sources
---@field has_changed? fun(): boolean whether they have changed during the run
---@field excuses table<string, string>? if given, any other omission fails
---@field repeats boolean? whether a failed file with real members runs again
---@field goal number? the minutes that the level should take, if it has a goal
---@field cores integer
---@field print fun(line: string)

local SHOWN_JOBS = 5 -- failed jobs of a stage whose output is printed
local SHOWN_LINES = 60 -- from the end of that output
local PROGRESS = { running = true, file = true, slow = true } -- lines not shown

-- ---- reports --------------------------------------------------------------

-- Prints a job that has just ended, if it has failed.
local function maybe_print_failure(self, state, ended)
  local print, name = self.options.print, state.stage.name
  local failure = result.of(name, { ended }).failures[1]
  if not failure or not failure.ended or state.shown == SHOWN_JOBS then
    return
  end
  state.shown = state.shown + 1
  print(("    in %s, %s: %s"):format(name, failure.why,
    self.workers:command_of(ended.job)))
  local lines = {}
  for line in ended.log:gmatch "[^\n]+" do
    if not PROGRESS[line:match "^(%l+): "] then
      lines[#lines + 1] = line
    end
  end
  for i = math.max(1, #lines - SHOWN_LINES + 1), #lines do
    print("      " .. lines[i])
  end
end

local function print_stage(self, state)
  local sum, word, detail = state.result, "ok", ""
  if sum.passed + sum.pending > 0 then
    detail = ("specs: %d passed, %d failed, %d pending"):format(sum.passed,
      sum.failed, sum.pending)
  end
  if sum.failed > 0 then
    word = "FAILED"
  elseif sum.skipped then
    word, detail = "SKIPPED", sum.skipped
  end
  self.options.print((("%-17s %4d s %5.0f s CPU  %-7s %s"):format(
    state.stage.name, os.time() - (state.began or os.time()), sum.cpu, word,
    detail):gsub(" +$", "")))
  for _, failure in ipairs(sum.failures) do
    if not failure.ended then
      self.options.print("    " .. failure.why)
    end
  end
end

-- Prints what a stage has left out. Returns how much of that is a failure.
local function print_omissions(self, stage)
  local excuses, failed = stage.part and self.options.excuses, 0
  for _, omission in ipairs(self.dir:outcome(stage.name).omissions) do
    local line = ("skipped %s: %s"):format(stage.name, omission.text)
    if omission.file then
      line = ("pending in %s: %s: %s"):format(stage.name, omission.file,
        omission.text)
    end
    if excuses and verdict.excuse(excuses, stage.name, omission) then
      line = "excused, " .. line
    elseif excuses then
      line, failed = "NOT EXCUSED, " .. line, failed + 1
    end
    self.options.print(line)
  end
  return failed
end

-- Prints what else a stage's "ok" would hide.
local function print_caveats(self, stage)
  local print = self.options.print
  for commit in pairs(self.dir:outcome(stage.name).commits) do
    if commit ~= self.options.commit then
      print(("from commit %s: results of %s"):format(commit, stage.name))
    end
  end
  for i, job in ipairs(stage.jobs) do
    local log = self.dir:flaky(stage.name, i)
    if log then
      print(("flaky: %s in %s; first log: %s"):format(job.file, stage.name,
        log))
    end
  end
end

-- An overrun is no failure, because it depends on the computer.
local function print_budgets(self, seconds)
  local print, budgets, used = self.options.print, {}, {}
  for _, state in ipairs(self.states) do
    local budget = state.stage.part
    if budget then
      if not used[budget] then
        table.insert(budgets, budget)
      end
      used[budget] = (used[budget] or 0) + state.result.cpu / 60
    end
  end
  for _, budget in ipairs(budgets) do
    print(("%s budget: %s took %.1f of %g CPU minutes"):format(
      used[budget] > budget.minutes and "OVER" or "within", budget.name,
      used[budget], budget.minutes))
  end
  if seconds / 60 > self.options.goal then
    print(("OVER budget: the run took %.1f of %g minutes"):format(seconds / 60,
      self.options.goal))
  end
end

-- Prints the last lines. Returns whether everything has passed.
local function print_total(self, passed, seconds)
  local options, failed, names = self.options, 0, {}
  for _, state in ipairs(self.states) do
    local count = state.result.failed + print_omissions(self, state.stage)
    passed, failed = passed + state.result.passed, failed + count
    if count > 0 then
      names[#names + 1] = state.stage.name
    end
  end
  if failed > 0 then
    options.print(("to repeat what failed: %s %s"):format(options.command,
      table.concat(names, " ")))
  end
  options.print(("seconds: %d; logs: %s"):format(seconds, options.dir))
  options.print(("%d passed, %d failed"):format(passed, failed))
  return failed == 0
end

-- ---- scheduling -----------------------------------------------------------

local function finish(self, state, sum)
  state.result = sum
  self.left = self.left - 1
  self.dir:finish(state.stage.name, sum, state.commits,
    state.began or os.time())
  print_stage(self, state)
end

-- Returns whether the named stages have ended, or are not part of this run.
local function have_ended(self, names)
  for _, name in ipairs(names or {}) do
    if self.by_name[name] and not self.by_name[name].result then
      return false
    end
  end
  return true
end

local function is_ready(self, stage)
  return (stage.name == "setup" or have_ended(self, { "setup" }))
    and have_ended(self, stage.needs) and have_ended(self, stage.after)
end

local function failed_need(self, stage)
  for _, name in ipairs(stage.needs or {}) do
    if self.by_name[name].result.failed > 0 then
      return name
    end
  end
  return nil
end

-- Starts the jobs of a ready stage for which workers are free, or ends it.
local function advance(self, state)
  local stage = state.stage
  local need = failed_need(self, stage)
  if need then
    local sum = result.new()
    result.fail(sum, 1, "expected the stage " .. need .. " to pass first")
    finish(self, state, sum)
  elseif #state.ended == #stage.jobs then
    finish(self, state, result.of(stage.name, state.ended))
  else
    for i, job in ipairs(stage.jobs) do
      local base = self.dir:file(stage.name, i)
      if not state.started[i]
         and self.workers:start(job, base, { state = state, number = i }) then
        state.started[i] = true
        state.began = state.began or os.time()
      end
    end
  end
end

local function advance_all(self)
  repeat
    local left = self.left
    for _, state in ipairs(self.states) do
      if not state.result and is_ready(self, state.stage) then
        advance(self, state)
      end
    end
  until self.left == left
end

local function log_job(self, state, ended)
  self.dir:log(state.stage.name, ("$ %s\n%s\nexit code %d, %.1f s CPU\n\n")
    :format(self.workers:command_of(ended.job), ended.log, ended.status,
      ended.cpu))
end

local function count_job(self, ended)
  local state, commit = ended.owner.state, self.options.commit
  if self.options.has_changed and self.options.has_changed() then
    commit = commit .. "-dirty"
  end
  table.insert(state.ended, ended)
  state.commits[commit] = true
  maybe_print_failure(self, state, ended)
  if result.has_passed_specs(ended) then
    local name, number = state.stage.name, ended.owner.number
    if ended.owner.first_log then
      self.dir:keep_flaky(name, number, ended.owner.first_log)
    end
    self.dir:keep_job(name, number, self.workers:command_of(ended.job),
      commit, ended.log)
  end
end

local function deserves_repeat(self, ended)
  if ended.is_late or ended.owner.first_log then
    return false
  end
  return self.options.repeats and ended.job.file ~= nil
    and not result.has_passed_specs(ended)
end

local function start_repeat(self, failed)
  local owner = failed.owner
  owner.first_log = failed.log
  self.workers:start(failed.job,
    self.dir:file(owner.state.stage.name, owner.number), owner)
end

-- Runs all stages. Returns false after Ctrl-C. A repeat waits until no other
-- job runs. None starts beside it, because only the end of a job starts others.
local function work(self)
  local to_repeat = {}
  advance_all(self)
  while self.left > 0 do
    if to_repeat[1] and self.workers:is_idle() then
      start_repeat(self, table.remove(to_repeat, 1))
    end
    local ended = self.workers:wait()
    if not ended then
      return false
    end
    log_job(self, ended.owner.state, ended)
    if deserves_repeat(self, ended) then
      self.options.print(ended.job.file .. " failed; it will run again, alone")
      table.insert(to_repeat, ended)
    else
      count_job(self, ended)
    end
    advance_all(self)
  end
  return true
end

-- ---- a run ----------------------------------------------------------------

-- Returns the stages that a resumed run still has to run, and the number of
-- specs that passed in the others. The builds that a stage needs run again,
-- because the sources may have changed.
local function remaining(stages, dir, print)
  local wanted, is_run, passed = {}, {}, 0
  for _, stage in ipairs(stages) do
    wanted[stage.name] = not dir:passed(stage.name)
  end
  local chosen = plan.with_needs(stages, wanted)
  for _, stage in ipairs(chosen) do
    is_run[stage.name] = true
  end
  for _, stage in ipairs(stages) do
    if not is_run[stage.name] then
      passed = passed + dir:passed(stage.name)
      print(("%-17s passed in an earlier run"):format(stage.name))
    end
  end
  return chosen, passed
end

-- Returns the state of a stage that is about to run. A resumed run counts the
-- jobs whose specs have all passed, and does not start them again.
local function open_stage(self, stage)
  local state = { stage = stage, started = {}, ended = {}, commits = {},
    shown = 0 }
  self.dir:forget(stage.name)
  for i, job in ipairs(stage.jobs) do
    local log, commit = self.dir:kept_job(stage.name, i,
      self.workers:command_of(job))
    if log and self.options.resume and #result.pending_in(log) == 0 then
      local ended = { job = job, status = 0, log = log, cpu = 0 }
      state.started[i], state.commits[commit] = true, true
      table.insert(state.ended, ended)
      log_job(self, state, ended)
    else
      self.dir:forget_job(stage.name, i)
    end
  end
  return state
end

--- Runs stages. Prints a line for each, and then "N passed, N failed".
---@param stages suite.Stage[] including all that they need
---@param options suite.Options
---@return boolean is_passed
function run.stages(stages, options)
  local began, passed = os.time(), 0
  local dir = Directory.open(options.dir,
    options.is_whole and not options.resume, options.commit)
  local stored_seed = dir:seed(options.seed or 1)
  local seed = options.seed or stored_seed
  options.print(("seed=%s commit=%s"):format(seed, options.commit))
  local due = stages
  if options.resume then
    due, passed = remaining(stages, dir, options.print)
  end

  local variables = shell.line("SPEC_SEED=%s", seed)
  local self = { options = options, dir = dir, states = {}, by_name = {},
    left = #due, workers = Workers.new(options.cores, variables) }
  for i, stage in ipairs(due) do
    self.states[i] = open_stage(self, stage)
    self.by_name[stage.name] = self.states[i]
  end
  if not work(self) then
    options.print "interrupted; to continue, repeat the command with --resume"
    return false
  end
  local seconds = os.time() - began
  if options.is_whole and options.goal then
    print_budgets(self, seconds)
  end
  for _, stage in ipairs(stages) do
    print_caveats(self, stage)
  end
  return print_total(self, passed, seconds)
end

return run
