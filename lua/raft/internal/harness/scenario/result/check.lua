-- SPDX-License-Identifier: MIT
--
-- check.lua - scenario:check, which runs seeds inside a test framework. Its
-- error has all that luaraft sim prints and writes for a failure.

local address = require "raft.internal.support.address"
local doubts = require "raft.internal.checker.doubts"
local file_tree = require "raft.internal.support.file_tree"
local options = require "raft.internal.support.options"
local output = require "raft.internal.support.output"
local quantity = require "raft.internal.support.quantity"
local report_story = require "raft.internal.harness.report.story"
local scenario_result = require "raft.internal.harness.scenario.result"
local shell = require "raft.internal.support.shell"
local shrink = require "raft.internal.harness.scenario.result.shrink"
local subjects = require "raft.internal.harness.scenario.result.subject"
local user_line = require "raft.internal.support.user_code.user_line"
local warnings = require "raft.internal.member.watcher.warnings"

local check = {}

---@class ScenarioCheckOptions
---@field seeds string|integer|nil "1..200", or one seed. The environment
--- variable LUARAFT_SEEDS overrides it; default: the scenario's seed, or 1
---@field members integer? the number of members; default: the scenario's
---@field bug string? a [known bug](docs/reference/bugs.md) to switch on
---@field dir string? where the files of a failure go; default: the current
--- directory
---@field shrink boolean? whether a failing run is shrunk; default: true
---@field strict boolean? whether a [warning](docs/debugging.md#warnings) about
--- the machine fails the run; default: false
---@field replay string? a shrunk file of this scenario, which runs in place of
--- seeds

local CHECK = {
  bug = { "string" },
  dir = { "path" },
  members = { "whole", min = 1, max = address.PROGRAM_MEMBERS_MAX },
  replay = { "path" },
  seeds = { "any" },
  shrink = { "boolean", default = true },
  strict = { "boolean" },
}

local VARIABLE = "LUARAFT_SEEDS"

---@return any seeds with the 'first' and the 'last'
local function seeds_of(scenario, settings)
  ---@type string, any
  local where, text = "option seeds",
    settings.seeds or scenario.options.seed or 1
  if (os.getenv(VARIABLE) or "") ~= "" then
    where, text = VARIABLE, os.getenv(VARIABLE)
  end
  local seeds, message = quantity.seed_range(type(text) == "number"
    and ("%.17g"):format(text) or tostring(text))
  return seeds or user_line.raise(("scenario:check: %s: %s"):format(where,
    message))
end

-- ---- the report of a failure ----------------------------------------------

-- A scenario that has no file of its own is repeated by running the caller.
local function command_of(scenario, seed, settings)
  seed = ("%.0f"):format(seed)
  if scenario.path then
    return shell.line("%s", { "luaraft", "sim", scenario.path, "--seed", seed,
      settings.members and { "--members", tostring(settings.members) } or {},
      settings.bug and { "--bug", settings.bug } or {},
      settings.strict and { "--strict" } or {},
    }).text
  end
  local arg, at = rawget(_G, "arg") or {}, 0
  while arg[at - 1] do
    at = at - 1
  end
  return ("%s=%s %s"):format(VARIABLE, seed, shell.line("%s", {
    package.loaded["busted.core"] and "busted" or at < 0 and arg[at] or "lua",
    user_line.file() or "FILE" }).text)
end

local function page_line(result, base)
  local ok, page = result:page()
  if not ok then
    return nil
  end
  local path, message = output.create(base .. ".html", page)
  return path and "page: " .. path or "no page: cannot write " .. message
end

local function history_line(result, base)
  local path, message = output.create(base .. ".edn",
    require("raft.internal.checker.history.file").text(result.history, "edn"))
  return path and "history: " .. path or "no history: cannot write " .. message
end

local function small_line(subject, result, base)
  local _, message, path, story = shrink.run(subject, { seed = result.seed,
    name = result.violation.name }, base .. "-small.lua", function() end)
  return message .. (path and not subject.scenario.path
    and ("\n    run it with scenario:check { replay = %q }"):format(path) or "")
    .. ("\n" .. report_story.text(story, "    ")):gsub("\n$", "")
end

-- Writes the files of a run that has not passed, and describes it.
local function explain(subject, result, settings, command)
  local base = subjects.base_name(subject.label, result.seed)
  if settings.dir then
    file_tree.make(settings.dir) -- writing reports a failure
    base = settings.dir:gsub("/*$", "/", 1) .. base
  end
  local head, rest = tostring(result):match "^([^\n]*)(.*)$"
  local lines = { head, command and "repeat it: " .. command }
  local violation = result.violation
  if not (violation and violation.is_endless) then -- it would hang again
    lines[#lines + 1] = violation and settings.shrink and not settings.replay
      and small_line(subject, result, base) or nil
    lines[#lines + 1] = page_line(result, base)
    lines[#lines + 1] = result.unknown and result.history
      and history_line(result, base) or nil
  end
  return table.concat(lines, "\n  ") .. rest
end

-- ---- running --------------------------------------------------------------

-- Loads a saved failure of this scenario, which may have no file of its own.
local function load_replay(scenario, path)
  ---@type any, string?
  local small, message =
    require("raft.internal.harness.scenario.file").load(path)
  if not (small and (small.is_saved or small.is_partial
                     or (small.options or {}).schedule)) then
    user_line.raise("scenario:check: option replay: " .. (message
      or ("expected a recorded run, got " .. path)))
  elseif small.options.of then
    small.base = scenario
  elseif not small.original then
    function small.original() return scenario end
  end
  return small
end

--- Implements Scenario:check.
---@param scenario Scenario
---@param opts ScenarioCheckOptions?
---@return integer runs
function check.run(scenario, opts)
  local settings = options.check("scenario:check", opts, CHECK, 2)
  local seeds
  if settings.replay and settings.seeds then
    user_line.raise("scenario:check: expected seeds or replay, got both")
  elseif settings.replay then
    scenario = load_replay(scenario, settings.replay)
    seeds = { first = scenario.options.seed or 1 }
    seeds.last, settings.members = seeds.first, nil
  else
    seeds = seeds_of(scenario, settings)
    scenario:validate(settings.members)
  end
  local flags = { members = settings.members, bug = settings.bug,
    strict = settings.strict }
  local subject = subjects.of(scenario.path or scenario.definition.name
    or "scenario", scenario, flags)
  local notes, doubted = {}, nil
  for seed = seeds.first, seeds.last do
    local result = subject.run(seed)
    if not result.ok then
      user_line.raise(explain(subject, result, settings,
        not settings.replay and command_of(scenario, seed, settings) or nil))
    end
    warnings.merge(notes, result.watched)
    doubted = doubts.merge(doubted, result)
  end
  local all = subjects.conclude(subject, notes, doubted)
  local failure = scenario_result.failure(all, seeds.first)
  if failure then
    failure.seeds = ("%.0f..%.0f"):format(seeds.first, seeds.last)
    user_line.raise(scenario_result.headline(subject.label, seeds.first,
      failure):sub(1, -2))
  end
  scenario_result.remark(subject.label, all)
  warnings.write((subjects.warnings(subject, notes)))
  warnings.write_remarks(notes)
  return seeds.last - seeds.first + 1
end

return check
