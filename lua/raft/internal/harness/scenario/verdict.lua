-- SPDX-License-Identifier: MIT
--
-- verdict.lua - decides whether a run passes, fails or is inconclusive.
--
-- The checks in verdict/stages.lua only return findings. The function 'decide'
-- is the only one that sets the fields 'ok', 'violation', 'not_applicable' and
-- 'unknown' of a scenario's result.

local doubts = require "raft.internal.checker.doubts"
local stages = require "raft.internal.harness.scenario.verdict.stages"

local verdict = {}

-- A violation outranks an inconclusive finding, and otherwise the first finding
-- stands. A doubt that further seeds may dispel is only noted.
---@param result table a SimResult
---@param finding table? a StageFinding; nil: only sets 'ok'
---@param kind FindingKind?
---@param overrides boolean? the finding replaces the verdict so far
local function decide(result, finding, kind, overrides)
  if finding and (kind == "remark" or kind == "doubt" and not finding.is_final)
  then
    finding.is_remark = finding.is_remark or kind == "remark" or nil
    doubts.add(result, finding)
  elseif finding and (overrides
                      or not (result.violation or result.not_applicable)) then
    local earlier = not overrides and result.unknown
    result.violation, result.not_applicable, result.unknown = nil, nil, nil
    if kind == "failed" then
      finding.time = finding.time or result.now
      result.violation = finding
    elseif kind == "not applicable" then
      result.not_applicable = finding.text
    else
      result.unknown = earlier
        or kind == "doubt" and doubts.text(finding) or finding.text
    end
  end
  result.ok = not (result.violation or result.not_applicable or result.unknown)
end

local function is_due(stage, run)
  local result = run.result
  if stage.needs_code and not run.cluster then
    return false
  elseif stage.when == "passing" then
    return result.ok
  end
  return stage.when == "always"
    or not (result.violation or result.not_applicable)
end

local function examine(list, run)
  decide(run.result)
  for _, stage in ipairs(list) do
    local check = stage.check or run.checks[stage.name]
    local found = check and is_due(stage, run) and check(run) or {}
    for _, finding in ipairs(found.name and { found } or found) do
      local kind = stages.kind_of(stage, finding.name)
      if not (kind == "doubt" and doubts.is_accepted(run.options, finding.name))
      then
        decide(run.result, finding, kind, stage.overrides)
      end
    end
  end
  return run.result
end

--- Gives a run its verdict, apart from the doubts that other seeds may dispel.
---@param run EndedRun
---@return SimResult result
function verdict.of_run(run)
  return examine(stages.OF_RUN, run)
end

--- Gives a test its verdict, after all its seeds have passed.
---@param seeds EndedSeeds
---@return SimResult result
function verdict.of_seeds(seeds)
  return examine(stages.OF_SEEDS, seeds)
end

--- Returns the result of a run that could not begin.
---@param text string why the scenario is not applicable
---@param seed integer?
---@param now integer
---@return SimResult
function verdict.of_misfit(text, seed, now)
  local result = { now = now, events = 0, seed = seed or 1 }
  decide(result, { name = "not_applicable", text = text }, "not applicable")
  return result
end

return verdict
