-- SPDX-License-Identifier: MIT
--
-- run.lua - runs the parts of luaraft test in their order, and prints them.

local core = require "raft.core"
local json = require "raft.support.json"
local printable = require "raft.support.printable"
local prints = require "raft.support.user_code.prints"
local project = require "raft.cli.test.test.project"
local suite = require "raft.cli.test.sim.suite"
local tools = require "raft.cli.test.test.tools"

local cli_test = {}

local SCENARIOS = "scenarios/" -- owns the kept failures that name no machine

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

-- ---- the test of one file --------------------------------------------------

local function keep(case, path)
  if path then
    local kept, why = project.keep(path)
    case.saved = kept
    case.output = case.output .. (kept and "kept as " .. kept
      .. "; the next run tests it first" or "not kept: " .. why) .. "\n"
  end
end

-- Runs sim, keeps what it saves, and remembers a run for --view.
local function simulate(self, file, words, show)
  local case, result = tools.sim(file, words, show)
  local files, seed = result.files or {}, (result.failure or {}).seed
  keep(case, files.small or files.spec)
  if case.saved and (result.driven or {}).is_guessed then
    case.output = case.output .. "its calls are guesses; if no client makes"
      .. " them, delete it, and give the machine a function commands(random)\n"
  end
  if case.verdict == "failed" and not files.spec then
    self.failed = self.failed or { file = case.saved and { path = case.saved }
      or file, words = seed and not case.saved and { "--seed", seed } }
  elseif case.verdict == "passed" then
    self.passed = self.passed or { file = file }
  end
  return case, result
end

-- The seeds would find the failure again, and might save it in other words.
local function waits_for_fix(self, file)
  local kept = self.failing[project.name(file.path)]
  return kept and { verdict = "skipped", text = "fix " .. kept .. " first" }
end

local function test_kept(self, file, show)
  local case = file.is_spec and tools.busted({ "--", file.path }, show)
    or simulate(self, file, { "--no-shrink" }, show)
  if case.verdict == "failed" then
    self.failing[file.machine or SCENARIOS] = file.path
  end
  return case
end

local function test_specs(_, file, show)
  return tools.busted(file.words, show)
end

local function test_lint(self, file, show)
  self.linted[file] = waits_for_fix(self, file) or tools.lint(file, show)
  return self.linted[file]
end

local function test_seeds(self, file, show)
  local time, skipped = self.given.time, waits_for_fix(self, file)
  if skipped then
    return skipped
  end
  local case, result = simulate(self, file,
    time and { "--time", time, "--search", time } or {}, show)
  local search, lines = result.search, result.coverage
  -- A spec is the second choice: it needs busted, and cannot be drawn.
  if self.linted[file].verdict == "failed" and not case.saved
     and not core.sim_interrupted() then
    keep(case, tools.save_lint(file, show))
  end
  if search and search.ended == "failure" then
    self.searched[file], case = case, { verdict = "passed" }
  elseif search then
    self.searched[file] = { verdict = "passed", text = ("%d calls; %d of %d"
      .. " lines ran"):format(search.calls, lines.ran, lines.lines) }
  end
  if case.verdict == "passed" then
    case.text = ("%d run; %d of %d commands succeeded"):format(result.seeds,
      result.commands - result.commands_failed, result.commands)
  end
  return case
end

-- One run of sim has both the seeds and the search.
local function test_search(self, file)
  return self.searched[file] or waits_for_fix(self, file)
    or { verdict = "skipped", text = "the seeds did not pass" }
end

-- Without --time a scenario repeats its own failure, so nothing is saved.
local function test_scenario(self, file, show)
  local time = not (file.options or {}).seed and self.given.time
  return (simulate(self, file, { time and { "--time", time } or {},
    time and not self.failing[SCENARIOS] and {} or "--no-shrink" }, show))
end

-- ---- parts -----------------------------------------------------------------

local function label(case)
  local file = case.file and case.text and case.file .. ": " or case.file
  return printable.line((file or "") .. (case.text or ""))
end

-- Of a test that has passed, only remarks and kept files are worth reading.
local function details(case)
  local lines = {}
  for line in (case.output or ""):gmatch "[^\n]+" do
    if case.verdict ~= "passed" or line:find "^remark: " or line:find "^kept as"
    then
      table.insert(lines, "    " .. line .. "\n")
    end
  end
  return table.concat(lines)
end

local function print_part(self, name, cases)
  self.console.progress(nil)
  self.print(("%-14s %-12s %s\n"):format(name, worst(cases),
    cases[2] and #cases .. " files" or label(cases[1])))
  for _, case in ipairs(cases) do
    if cases[2] and (case.verdict ~= "passed" or case.text) then
      self.print(("  %s: %s\n"):format(case.verdict, label(case)))
    end
    self.print(details(case))
  end
end

local function run_part(self, name, files, test)
  local cases = {}
  for at, file in ipairs(files[1] and files
    or { { verdict = "skipped", text = "no files" } }) do
    local began = core.now()
    local function show()
      self.console.progress(("%s: %s (%d of %d), %.0f s"):format(name,
        file.path, at, #files, (core.now() - began) / 1e6))
    end
    local case = { verdict = file.verdict, text = file.text }
    if not file.verdict then
      case = core.sim_interrupted() and not self.searched[file]
        and { verdict = "skipped", text = "interrupted" }
        or test(self, file, show)
    end
    case.part, case.file, cases[at] = name, file.path, case
    table.insert(self.cases, case)
    table.insert(self.suite.printed, case.output or "")
    self.suite:add(name .. (file.path and ": " .. file.path or ""),
      VERDICTS[case.verdict].junit, case.text or case.verdict)
  end
  print_part(self, name, cases)
end

-- Returns one run of busted for all specs. Without arguments, busted obeys the
-- ROOT of the project's configuration.
local function as_one(specs, is_named)
  local words, is_usual = {}, not is_named
  for at, file in ipairs(specs) do
    words[at], is_usual = file.path, is_usual and file.path:find "^spec/"
  end
  if is_usual then
    return { specs[1] and { path = "spec/",
      words = { "--exclude-pattern=_found_spec" } } }
  end
  return { specs[1] and { path = table.concat(words, " "),
    words = { "--", words } } }
end

local function run_parts(self, found)
  local machines = {}
  for _, file in ipairs(found.machines) do
    if not file.verdict then
      table.insert(machines, file)
    end
  end
  run_part(self, "kept failures", found.kept, test_kept)
  run_part(self, "specs", as_one(found.specs, self.given.files[1]), test_specs)
  run_part(self, "lint", found.machines, test_lint)
  run_part(self, "seeds", machines, test_seeds)
  run_part(self, "search", machines, test_search)
  run_part(self, "scenarios", found.scenarios, test_scenario)
end

-- Returns the path of the page. A run of its own cannot change the verdict.
local function draw(self, verdict)
  local run = self.failed or verdict == "passed" and self.passed
  if not run or core.sim_interrupted() then
    return self.console.err "luaraft test: there is no run to draw\n"
  end
  local view = self.given.view
  local case, result = tools.sim(run.file, { run.words or {}, "--no-shrink",
    "--no-search", view == "" and "--view" or "--view=" .. view },
    function() end)
  local page = (result.files or {}).page
  self.print(page and "page: " .. page .. "\n" or case.output or "")
  return page
end

--- Runs luaraft test.
---@param console raft.cli.Console
---@param given table the parsed command line
---@return integer exit_code
function cli_test.run(console, given)
  local began, report, message = core.now(), suite.open("luaraft test", given)
  if not report then
    console.err("luaraft test: " .. message .. "\n")
    return VERDICTS.error.code
  end
  console.progress = console.progress or function(_) end
  local self = { console = console, given = given, suite = report, cases = {},
    print = given.json and console.err or console.out,
    failing = {}, -- kept failures that fail, by the name of their machine
    linted = {}, searched = {} } -- cases, by machine
  prints.mute(true)
  local found = project.find(given.files, (given.machine_options or {}).value)
  prints.mute(false)
  core.sim_interrupt(true, true)
  run_parts(self, found)
  local verdict, problem = worst(self.cases), nil
  if core.sim_interrupted() then
    verdict = worst { { verdict = verdict }, { verdict = "inconclusive" } }
    problem = "interrupted"
  elseif verdict == "skipped" then
    verdict, problem = "error", "found nothing to test; name a file, or make a"
      .. " project: luaraft new DIR"
  end
  local page = given.view and draw(self, verdict) or nil
  core.sim_interrupt(false)
  self.print(("%s after %.1f s%s\n"):format(verdict, (core.now() - began) / 1e6,
    problem and ": " .. problem or ""))
  if given.json then
    console.out(json.encode { ok = verdict == "passed", verdict = verdict,
      text = problem, cases = self.cases, page = page } .. "\n")
  end
  return report:close(console, VERDICTS[verdict].code, problem)
end

return cli_test
