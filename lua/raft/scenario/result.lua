-- SPDX-License-Identifier: MIT
--
-- result.lua - what the result of a scenario's run can do: tostring(result)
-- describes it, and result:page(path) draws it.

local check_report = require "raft.check.report"
local picture = require "raft.scenario.result.picture"
local report = require "raft.report"
local statistics = require "raft.trace.statistics"

local scenario_result = {}

--- Says why a run has not passed.
---@param result SimResult
---@return string? name of the check that failed, "unknown" or "not applicable";
--- nil: the run has passed
---@return string? text
function scenario_result.failure(result)
  if result.violation then
    return result.violation.name, result.violation.text
  elseif result.not_applicable then
    return "not applicable", result.not_applicable
  elseif result.unknown then
    return "unknown", result.unknown
  end
end

local function head_of(name, result)
  local failed, text = scenario_result.failure(result)
  local time = result.violation and result.violation.time
  return ("%s: seed %.0f: %s%s\n"):format(name, result.seed,
    failed and failed .. ": " .. text or "ok",
    time and (" (at %.3f s)"):format(time / 1e6) or "")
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
  local parts, faults = { head_of(name, result) }, {}
  for i, row in ipairs(result.nemeses or {}) do
    faults[i] = ("%s %d"):format(row.name, row.count)
  end
  if faults[1] then
    parts[#parts + 1] = ("  nemeses: %s\n"):format(table.concat(faults, ", "))
  end
  parts[#parts + 1] = result.statistics and statistics.text(result.statistics)
    or result.history and outcomes_of(result.history) or ""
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
