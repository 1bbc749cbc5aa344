-- SPDX-License-Identifier: MIT
--
-- result.lua - what the result of a scenario's run can do: tostring(result)
-- describes it, and result:page(path) draws it.

local check_report = require "raft.check_report"
local doubts = require "raft.internal.checker.doubts"
local exit_code = require "raft.internal.support.exit_code"
local picture = require "raft.internal.harness.scenario.result.picture"
local promises = require "raft.internal.checker.promises"
local report = require "raft.report"
local statistics = require "raft.internal.harness.trace.statistics"
local stderr = require "raft.internal.support.warnings"
local upgrades = require "raft.internal.harness.scenario.result.upgrades"
local warnings = require "raft.internal.member.watcher.warnings"

local scenario_result = {}

--- Why a run has not passed.
---@class RunFailure
---@field code integer the exit code of the command
---@field name string of the check that failed, "unknown" or "not applicable"
---@field text string
---@field seed integer
---@field seeds string? "1..20": it is no failure of one seed, but of all these
---@field search table? the options of luaraft sim that repeat its search
---@field time integer? in the run
---@field is_endless boolean? the user's code did not return
---@field stderr string? the end of what a program has written there
---@field traceback string?
---@field machine_traceback string? of an invariant that has raised an error
---@field refusals string[]? the steps that were refused before the failure

--- Says why a run has not passed.
---@param result SimResult
---@param seed integer? default: that of the result
---@return RunFailure? failure nil: the run has passed
function scenario_result.failure(result, seed)
  local violation = result.violation
  seed = seed or result.seed
  if violation then
    return { code = violation.is_misuse and exit_code.USAGE or exit_code.FAILED,
      name = violation.name, text = violation.text, seed = seed,
      time = violation.time, is_endless = violation.is_endless,
      stderr = violation.stderr, traceback = result.traceback,
      machine_traceback = violation.traceback, refusals = violation.refusals }
  elseif result.not_applicable then
    return { code = exit_code.UNKNOWN, name = "not applicable",
      text = result.not_applicable, seed = seed }
  elseif result.unknown then
    return { code = exit_code.UNKNOWN, name = "unknown", text = result.unknown,
      seed = seed }
  end
end

--- Returns the line with the verdict on a run, and one for each refused step.
---@param label string names the scenario
---@param seed integer
---@param failure RunFailure? nil: the run has passed
---@return string lines
function scenario_result.headline(label, seed, failure)
  if not failure then
    return ("%s: seed %.0f: ok\n"):format(label, seed)
  end
  local runs = ("seed %.0f"):format(seed)
  if failure.seeds then
    runs = "seeds " .. failure.seeds
  elseif failure.search then
    runs = "search " .. runs
  end
  local lines = { ("%s: %s: %s: %s%s\n"):format(label, runs,
    check_report.verdict(failure.name), failure.text,
    failure.time and (" (at %.3f s)"):format(failure.time / 1e6) or "") }
  for _, text in ipairs(failure.refusals or {}) do
    table.insert(lines, ("  before that: %s\n"):format(text))
  end
  return table.concat(lines)
end

--- Shows what a program wrote to stderr before it failed.
---@param failure RunFailure?
---@return string lines possibly none
function scenario_result.stderr(failure)
  return failure and failure.stderr and "  the end of its stderr:\n"
    .. failure.stderr:gsub("[^\n]+", "    %0") .. "\n" or ""
end

--- Writes to stderr what the passing runs of a scenario have not proved.
---@param label string names the scenario
---@param doubted Doubted|SimResult|nil
function scenario_result.remark(label, doubted)
  for _, doubt in ipairs(doubts.list(doubted)) do
    stderr.once(label .. ": " .. doubt.text, nil, "remark")
  end
end

local function outcomes_of(history)
  local counts = { ok = 0, fail = 0, info = 0 }
  for _, operation in history:each() do
    local outcome = operation.outcome or "info"
    counts[outcome] = counts[outcome] + 1
  end
  return ("  operations: %d ok, %d failed, %d unknown\n"):format(counts.ok,
    counts.fail, counts.info)
end

local function describe(name, result)
  local parts, faults = { scenario_result.headline(name, result.seed,
    scenario_result.failure(result)) }, {}
  if result.violation and result.violation.traceback then
    parts[2] = warnings.indented(result.violation.traceback)
  end
  for i, row in ipairs(result.nemeses or {}) do
    faults[i] = ("%s %d"):format(row.name, row.count)
  end
  if faults[1] then
    parts[#parts + 1] = ("  nemeses: %s\n"):format(table.concat(faults, ", "))
  end
  parts[#parts + 1] = result.statistics and statistics.text(result.statistics)
    or result.history and outcomes_of(result.history) or ""
  if result.ok then
    for _, doubt in ipairs(doubts.list(result)) do
      parts[#parts + 1] = ("  remark: %s\n"):format(doubt.text)
    end
  end
  parts[#parts + 1] = upgrades.text(result.upgrades)
  parts[#parts + 1] = promises.text(result.detail)
  parts[#parts + 1] = warnings.text(result.warning_details or {})
    :gsub("[^\n]+", "  %0")
  local _, check = picture.counterexample(result)
  if check then
    parts[#parts + 1] = "\n" .. check_report.text(check):gsub("[^\n]+", "  %0")
  end
  return (table.concat(parts):gsub("\n+$", ""))
end

--- Gives a result its methods. They are not among its fields, so that results
--- can still be compared and copied as plain data.
---@param result table a SimResult; one that has not run lacks some fields
---@param name string of the scenario
---@param collect fun(title: string): Run?, string? returns what the page shows,
--- or nil and a message
---@return SimResult result
function scenario_result.new(result, name, collect)
  local methods = {}

  --- Writes the run as a page of HTML.
  ---@param path string? nil: the page is returned
  ---@return boolean? ok
  ---@return string? result 'path' or the page; on failure, the message
  function methods.page(_, path)
    local run, message = collect(("%s, seed %.0f"):format(name, result.seed))
    if not run then
      return nil, message or "the scenario has not run, so there is no page"
    end
    return report.html(run, path)
  end

  return setmetatable(result, { __index = methods, __tostring = function(self)
    return describe(name, self)
  end })
end

return scenario_result
