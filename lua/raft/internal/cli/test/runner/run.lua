-- SPDX-License-Identifier: MIT
--
-- run.lua - runs the parts of luaraft test in their order, and prints them.

local core = require "raft.core"
local directory = require "raft.internal.cli.test.runner.directory"
local jobs = require "raft.internal.cli.test.sim.jobs"
local json = require "raft.internal.support.json"
local parts = require "raft.internal.cli.test.runner.parts"
local pool = require "raft.internal.cli.test.pool"
local printable = require "raft.internal.support.printable"
local prints = require "raft.internal.support.user_code.prints"
local suite = require "raft.internal.cli.test.sim.suite"
local test_report = require "raft.internal.cli.test.runner.report"
local tools = require "raft.internal.cli.test.runner.tools"
local untested = require "raft.internal.cli.test.runner.untested"

local cli_test = {}

local NAMED_MAX = 100 -- failed specs, or untested files, that a report names
local TOGETHER_MAX = 32 -- tests of machines; macOS allows 256 descriptors

-- The highest rank decides. 'junit' is a failure of sim/suite.lua.
local VERDICTS = {
  skipped = { rank = 1, code = 2, junit = "not applicable" },
  passed = { rank = 2, code = 0 },
  inconclusive = { rank = 3, code = 3, junit = "unknown" },
  failed = { rank = 4, code = 1, junit = "failed" },
  error = { rank = 5, code = 2, junit = "cannot run" },
}

local function worst(cases)
  local verdict = "skipped"
  for _, case in ipairs(cases) do
    if VERDICTS[case.verdict].rank > VERDICTS[verdict].rank then
      verdict = case.verdict
    end
  end
  return verdict
end

-- Adds a task for each file. Returns the list that gets their cases.
local function add_tasks(self, tasks, name, files, test)
  local cases = {}
  for at, file in ipairs(files) do
    cases[at] = { verdict = file.verdict or "skipped", result = {},
      text = file.verdict and file.text or "interrupted" }
    local function run()
      local began = core.now()
      if not file.verdict and not core.sim_interrupted() then
        cases[at] = test(self, file)
      end
      cases[at].us = core.now() - began
    end
    table.insert(tasks, { run = run,
      name = ("%s: %s (%d of %d)"):format(name, file.path, at, #files) })
  end
  return cases
end

local function add_part(self, name, files, cases)
  cases[1] = cases[1] or { verdict = "skipped", text = "no files" }
  for at, case in ipairs(cases) do
    case.part, case.file = name, (files[at] or {}).path
    case.is_no_test = (files[at] or {}).verdict == "skipped"
    table.insert(self.cases, case)
    table.insert(self.suite.printed, case.output or "")
    self.suite:add(name .. (case.file and ": " .. case.file or ""),
      VERDICTS[case.verdict].junit, case.text or case.verdict, case.us or 0)
    for i = 1, math.min(#(case.failures or {}), NAMED_MAX) do
      local failure = case.failures[i]
      self.suite:add(name .. ": " .. failure.name, "failed", failure.text)
    end
  end
  self.print(test_report.part(cases, worst(cases), self.args.verbose))
end

local function run_in_turn(self, name, files, test)
  local tasks = {}
  local cases = add_tasks(self, tasks, name, files, test)
  pool.run(tasks, 1, self.console.progress)
  add_part(self, name, files, cases)
end

-- Machines have no I/O, so their tests cannot disturb each other. But with
-- --time, the search of one machine takes all cores.
local function run_machines(self, files)
  local together, in_turn = {}, {}
  local simulated = add_tasks(self, self.args.time and in_turn or together,
    "seeds", files, parts.seeds)
  local linted = add_tasks(self, together, "lint", files, parts.lint)
  local machines, seeds, searches = {}, {}, {}
  for at, file in ipairs(files) do
    if not file.verdict then
      table.insert(in_turn, { name = "lint: " .. file.path, run = function()
        table.insert(machines, file)
        seeds[#machines], searches[#machines] = parts.conclude(self, file,
          linted[at], simulated[at])
      end })
    end
  end
  pool.run(together, math.min(jobs.cores(self.args), TOGETHER_MAX),
    self.console.progress)
  pool.run(in_turn, 1, self.console.progress)
  add_part(self, "lint", files, linted)
  add_part(self, "seeds", machines, seeds)
  add_part(self, "search", machines, searches)
  if self.args.upgrade_from then
    run_in_turn(self, "upgrade", machines, parts.upgrade)
  end
end

local function add_untested(self)
  local has_case, most = {}, self.args.verbose and math.huge or NAMED_MAX
  for _, case in ipairs(self.cases) do
    has_case[case.file or ""] = true
  end
  for at = 1, math.min(#self.untested, most + 1) do
    local file = self.untested[at]
    local name, text = file.path, ("(%s); run: %s"):format(file.text,
      file.command)
    if at > most then
      name, text = #self.untested - most .. " more", "(--verbose lists them)"
    end
    self.print(printable.line("not tested: " .. name .. " " .. text) .. "\n")
    if not has_case[name] then
      self.suite:add("not tested: " .. name, VERDICTS.skipped.junit, text, 0)
    end
  end
end

local function run_parts(self, inventory)
  run_in_turn(self, "kept failures", inventory.kept, parts.kept)
  run_in_turn(self, "specs", { parts.as_one(inventory.specs,
    self.args.files[1]) }, parts.specs)
  run_machines(self, inventory.machines)
  run_in_turn(self, "scenarios", inventory.scenarios, parts.scenario)
  self.untested = untested.list(inventory, self.cases)
  add_untested(self)
  if not self.args.verbose then
    self.print(test_report.failures(self.cases))
  end
end

local function upgrade_problem(args, machines)
  local count = 0
  for _, file in ipairs(machines) do
    count = count + (file.verdict == "skipped" and 0 or 1)
  end
  if args.upgrade_from and count ~= 1 then
    return ("--upgrade-from: expected one machine to upgrade to, got %d; name"
      .. " its file"):format(count)
  end
end

-- Beside a machine that was tested, such a file may well be an ordinary class.
local function unloaded_problem(inventory)
  for _, file in ipairs(inventory.machines) do
    if not file.verdict then
      return nil
    end
  end
  for _, file in ipairs(inventory.untested or {}) do
    if file.is_unloaded then
      return printable.line(("no machine was tested, and %s does not load; fix"
        .. " it, or name the tests to run"):format(file.path))
    end
  end
end

local function json_cases(cases)
  local list = {}
  for at, case in ipairs(cases) do
    list[at] = { part = case.part, file = case.file, verdict = case.verdict,
      text = case.text, output = case.output, saved = case.saved,
      files = case.files, worth = case.worth }
  end
  return list
end

-- Returns the path of the page. A run of its own cannot change the verdict.
local function draw(self, verdict)
  local run = self.failed or verdict == "passed" and self.passed
  if not run or core.sim_interrupted() then
    return self.console.err "luaraft test: there is no run to draw\n"
  end
  local view, case = self.args.view, {}
  pool.run({ { name = "drawing " .. run.file.path, run = function()
    case = tools.sim(run.file, { run.words or {}, "--no-shrink", "--no-search",
      view == "" and "--view" or "--view=" .. view })
  end } }, 1, self.console.progress)
  local page = (case.result.files or {}).page
  self.print(page and "page: " .. page .. "\n" or case.output or "")
  return page
end

-- A short search misses deep bugs, and none of its figures shows that.
local function search_advice(self, verdict)
  for _, case in ipairs(self.cases) do
    if case.worth and verdict == "passed" and not self.args.time then
      return "; the search was short: add --time 1min for a longer one"
    end
  end
  return ""
end

--- Runs luaraft test.
---@param console raft.cli.Console
---@param args table the parsed command line
---@return integer exit_code
function cli_test.run(console, args)
  local began, report, message = core.now(), suite.open("luaraft test", args)
  if not report then
    console.err("luaraft test: " .. message .. "\n")
    return VERDICTS.error.code
  end
  console.progress = console.progress or function(_) end
  local self = { console = console, args = args, suite = report, cases = {},
    print = args.json and console.err or console.out,
    failing = {} } -- kept failures that fail, by the name of their machine
  prints.mute(true)
  local inventory = directory.find(args.files,
    (args.machine_options or {}).value)
  prints.mute(false)
  message = upgrade_problem(args, inventory.machines)
  if message then
    console.err("luaraft test: " .. message .. "\n")
    return report:close(console, VERDICTS.error.code, message)
  end
  core.sim_interrupt(true, true)
  run_parts(self, inventory)
  local verdict, problem = worst(self.cases), nil
  if core.sim_interrupted() then
    verdict = worst { { verdict = verdict }, { verdict = "inconclusive" } }
    problem = "interrupted"
  elseif verdict == "skipped" then
    verdict, problem = "error", "found nothing to test; name a file, or make a"
      .. " project: luaraft new DIR"
  elseif verdict == "passed" then
    problem = unloaded_problem(inventory)
    verdict = problem and "inconclusive" or verdict
  end
  local page = args.view and draw(self, verdict) or nil
  core.sim_interrupt(false)
  local why = problem or test_report.culprits(self.cases)
  self.print(("%s after %.1f s%s%s%s\n"):format(verdict,
    (core.now() - began) / 1e6, why and ": " .. why or "",
    self.untested[1] and ("; %d not tested"):format(#self.untested) or "",
    search_advice(self, verdict)))
  if args.json then
    console.out(json.encode { ok = verdict == "passed", verdict = verdict,
      text = problem, cases = json_cases(self.cases), page = page,
      untested = self.untested } .. "\n")
  end
  return report:close(console, VERDICTS[verdict].code, problem)
end

return cli_test
