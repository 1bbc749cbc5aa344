-- SPDX-License-Identifier: MIT
--
-- parts.lua - how each part of luaraft test tests one file, in a task of
-- ../pool.lua.

local core = require "raft.core"
local output = require "raft.internal.support.output"
local prints = require "raft.internal.support.user_code.prints"
local project = require "raft.internal.cli.test.runner.project"
local seed_ranges = require "raft.internal.cli.test.sim.seeds"
local subject = require "raft.machine.subject"
local tools = require "raft.internal.cli.test.runner.tools"
local untested = require "raft.internal.cli.test.runner.untested"
local worth = require "raft.internal.cli.test.runner.worth"

local parts = {}

--- 'self' is the state of the command, from run.lua.
---@alias raft.cli.test.Part fun(self: table, file: table): raft.cli.test.Case

local SCENARIOS = "scenarios/" -- owns the kept failures that name no machine
local MACHINE_SEEDS = 5
local SCENARIO_SEEDS = 20 -- if it has workers, or calls cluster:sometimes
local LABEL_MAX = 200 -- bytes of the paths in the row of the specs
local GUESSES = "its calls are guesses; if no client makes them, delete it, and"
  .. " give the machine a function commands(random)\n"

local function keep(case, path, is_guessed)
  if path then
    local kept, why = project.keep(path,
      is_guessed and "-- About this file: " .. GUESSES or nil)
    case.saved, case.kept = kept, "not kept: " .. tostring(why) .. "\n"
    if kept then
      case.kept = ("kept as %s; the next run tests it first\n%s"):format(kept,
        is_guessed and GUESSES or "")
    end
    case.output = case.output .. case.kept
  end
end

-- Keeps what sim has saved, and remembers a run for --view.
local function remember(self, file, case, words)
  local result = case.result
  local files, seed = result.files or {}, (result.failure or {}).seed
  keep(case, files.small or files.spec, (result.driven or {}).is_guessed)
  if case.verdict == "failed" and not files.spec then
    self.failed = self.failed or case.saved
      and { file = { path = case.saved } }
      or { file = file, words = { seed and { "--seed", seed } or {}, words } }
  elseif case.verdict == "passed" then
    self.passed = self.passed or { file = file }
  end
  return case
end

-- The seeds would find the failure again, and might save it in other words.
local function waits_for_fix(self, file)
  local kept = self.failing[project.name(file.path)]
  return kept
    and { verdict = "skipped", text = "fix " .. kept .. " first", result = {} }
end

local function option(name, value)
  return value and { name, value } or {}
end

-- Returns the options of sim for 'count' seeds, or those that --time allows.
local function seed_words(args, count)
  local range = args.seed and ("%.0f..%.0f"):format(args.seed,
    args.time and seed_ranges.UNLIMITED or args.seed + count - 1)
  return { option("--time", args.time), option("--seeds", range) }
end

---@type raft.cli.test.Part
function parts.kept(self, file)
  local case = file.is_spec and tools.busted { file.path }
    or remember(self, file, tools.sim(file, { "--no-shrink" }))
  if case.verdict == "failed" then
    self.failing[file.machine or SCENARIOS] = file.path
  end
  return case
end

local function label(paths)
  local text = table.concat(paths, " ")
  return paths[2] and #text > LABEL_MAX and #paths .. " files" or text
end

--- Returns one run of busted for all specs, if there may be any.
---@param specs raft.cli.test.File[]
---@param is_named any the command line has named them
---@return table? file for parts.specs
function parts.as_one(specs, is_named)
  local paths, roots = {}, { core.file_look "spec/." and "spec" or nil }
  local is_usual = true
  for at, file in ipairs(specs) do
    paths[at] = file.path
    if not file.path:find "^spec/" then
      table.insert(roots, file.path)
      is_usual = false
    end
  end
  if is_named then
    return paths[1] and { path = label(paths), paths = paths, specs = specs }
  elseif paths[1] then
    return { path = is_usual and "spec/" or label(paths), roots = roots,
      specs = specs }
  end
  return core.file_look ".busted"
    and { path = ".busted", roots = roots, specs = specs } or nil
end

---@type raft.cli.test.Part
function parts.specs(_, file)
  local case = tools.busted(file.paths or {}, file.roots)
  if file.path == ".busted" and case.verdict == "inconclusive" then
    case.verdict = "skipped" -- a project without specs needs no busted
  elseif file.path == "spec/" and case.matches_none then
    case.verdict = "failed"
  end
  if case.files and untested.list({ specs = file.specs }, { case })[1] then
    file.path = label(case.files) -- name no spec that has not run
  end
  return case
end

---@type raft.cli.test.Part
function parts.lint(self, file)
  return waits_for_fix(self, file)
    or tools.lint(file, option("--seed", self.args.seed))
end

--- One run of sim has both the seeds and the search.
---@type raft.cli.test.Part
function parts.seeds(self, file)
  local args = self.args
  local is_alone = args.jobs == 1 and not args.time
  return waits_for_fix(self, file) or tools.sim(file, {
    seed_words(args, MACHINE_SEEDS), option("--search", args.time),
    option("--search-seed", args.seed), is_alone and { "--jobs", 1 } or {} })
end

-- Returns the keys of the handlers that have never succeeded, unless the test
-- has found anything else. A timer that was due has failed by itself.
local function unproven(case)
  local result, keys = case.result, {}
  local kind = (result.finding or {}).kind or (result.failure or {}).name
  for _, warning in ipairs(result.warnings or {}) do
    if warning.kind ~= "never_succeeded" or not warning.file
       or warning.count > 0 and warning.key:find "^%S+ timer " then
      return nil
    end
    keys[warning.key] = true
  end
  local is_warned = next(keys) and (kind == "strict" or kind == "warning")
  return (case.verdict == "passed" or is_warned) and keys or nil
end

local function has_each_handler_succeeded(lint, sim)
  local in_lint, in_sim = unproven(lint), unproven(sim)
  if not (in_lint and in_sim) then
    return false
  end
  for key in pairs(in_lint) do
    if in_sim[key] then
      return false
    end
  end
  return true
end

local function search_case(file, sim)
  local search = sim.result.search
  if not search then
    return { verdict = "skipped", text = sim.verdict == "skipped" and sim.text
      or "the seeds did not pass" }
  end
  local succeeded = sim.result.commands - sim.result.commands_failed
  for _, count in pairs(search.handlers) do
    succeeded = succeeded + count
  end
  if succeeded == 0 and sim.verdict ~= "passed" then
    return { verdict = "inconclusive", text = "no command succeeded" }
  end
  prints.mute(true)
  local machine = subject.describe { machine = subject.find(file.path)
    or file.path }
  prints.mute(false)
  return machine and worth.case(sim.result, machine) or { verdict = "passed" }
end

local function save_spec(lint, file)
  local name = file.path:match "[^/]*$":gsub("%.lua$", "")
  if core.file_look "spec/" then
    name = "spec/" .. name
  end
  local path, message =
    output.create(name .. "_found_spec.lua", lint.result.finding.spec)
  if not path then
    lint.output = lint.output .. "not kept: " .. tostring(message) .. "\n"
  end
  keep(lint, path)
end

--- Judges a machine by both of its tests, and keeps its failure.
---@param self table
---@param file raft.cli.test.File
---@param lint raft.cli.test.Case
---@param sim raft.cli.test.Case
---@return raft.cli.test.Case seeds
---@return raft.cli.test.Case search
function parts.conclude(self, file, lint, sim)
  if has_each_handler_succeeded(lint, sim) then
    lint.verdict, sim.verdict = "passed", "passed"
  end
  local result = remember(self, file, sim).result
  -- A spec is the second choice: it needs busted, and cannot be drawn.
  if (lint.result.finding or {}).spec and not sim.saved
     and not core.sim_interrupted() then
    save_spec(lint, file)
    sim.saved = lint.saved
  elseif sim.verdict == "failed" and lint.result.finding then
    sim.lint, lint.is_merged = lint, true
  end
  local seeds, search = sim, search_case(file, sim)
  if result.search and result.search.ended == "failure" then
    seeds, search = { verdict = "passed" }, sim
  end
  if seeds.verdict == "passed" then
    seeds.text = ("%d run; %d of %d commands succeeded"):format(result.seeds,
      result.commands - result.commands_failed, result.commands)
  end
  local name = project.name(file.path)
  self.failing[name] = self.failing[name] or sim.saved
  return seeds, search
end

---@type raft.cli.test.Part
function parts.upgrade(self, file)
  local words = { "--upgrade-from", self.args.upgrade_from }
  for _, rename in ipairs(self.args.rename or {}) do
    table.insert(words, "--rename=" .. rename.text)
  end
  if self.args.variables then
    table.insert(words, "--variables")
    table.insert(words, self.args.variables.text)
  end
  return waits_for_fix(self, file) or remember(self, file,
    tools.sim(file, { words, seed_words(self.args, MACHINE_SEEDS) }), words)
end

-- A scenario with one seed repeats its own failure, so nothing is saved.
local function run_scenario(self, file, args, count)
  local has_several = args.time or count > 1
  if count > 1 then
    args = { seed = args.seed or 1, time = args.time }
  end
  return tools.sim(file, { seed_words(args, count),
    has_several and not self.failing[SCENARIOS] and {} or "--no-shrink" })
end

--- Only a run shows whether a scenario calls cluster:sometimes.
---@type raft.cli.test.Part
function parts.scenario(self, file)
  local own = file.options or {}
  local case
  if own.seed then
    case = run_scenario(self, file, {}, 1)
  elseif own.has_workers then
    case = run_scenario(self, file, self.args, SCENARIO_SEEDS)
  else
    case = run_scenario(self, file, self.args, 1)
    if case.result.sometimes and case.verdict ~= "failed"
       and not (self.args.time or core.sim_interrupted()) then
      case = run_scenario(self, file, self.args, SCENARIO_SEEDS)
    end
  end
  local seeds = case.result.seeds
  if seeds and not case.text then
    case.text = ("%d seed%s"):format(seeds, seeds == 1 and "" or "s")
  end
  return remember(self, file, case)
end

return parts
