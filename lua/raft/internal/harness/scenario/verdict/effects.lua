-- SPDX-License-Identifier: MIT
--
-- effects.lua - says at the end of a run which steps of its script have had an
-- effect, from the notes of scenario/steps.lua.

local doubts = require "raft.internal.checker.doubts"
local faults = require "raft.internal.harness.backend.faults"
local ordered = require "raft.ordered"
local steps = require "raft.internal.harness.scenario.steps"

local effects = {}

local function key_of_case(name)
  return ('cluster:sometimes "%s"'):format(name)
end

--- Adds to the result of a run which steps have had an effect, and which
--- conditions of cluster:sometimes have held.
---@param cluster Cluster
---@param result SimResult
function effects.conclude(cluster, result)
  local script_steps = cluster.steps
  steps.check_pending(cluster)
  for name, case in pairs(script_steps.cases) do
    result.sometimes = result.sometimes or {}
    result.sometimes[name] = case.has_held and 1 or 0
    script_steps.struck[key_of_case(name)] = case.has_held
  end
  result.struck, result.step_counts = ordered.keys(script_steps.struck),
    script_steps.counts
  for _, lasting in pairs(faults.LASTING) do
    if result[lasting.counter] then
      script_steps.counts[lasting.label] = nil
    end
  end
end

--- Returns a doubt for each line without an effect. Beside a workload, faults
--- come at random moments, so some refusals are normal there.
---@param cluster Cluster after effects.conclude
---@param has_workload boolean
---@return Doubt[]
function effects.examine(cluster, has_workload)
  local script_steps, list, is_named = cluster.steps, {}, {}
  for _, step in ordered.pairs(script_steps.begun) do
    -- Any other outcome prevails.
    steps.miss(cluster, step, step.doubt or "refused_step",
      "has never returned")
  end
  for _, doubt in ordered.pairs(has_workload and {} or script_steps.refused) do
    table.insert(list, doubt)
    is_named[doubt.key] = true
  end
  for _, doubt in ipairs(script_steps.missed) do
    if not (script_steps.struck[doubt.key]
       or is_named[doubt.key .. steps.REFUSED]) then
      table.insert(list, doubt)
    end
  end
  for _, doubt in ipairs(list) do
    doubt.is_certain, doubt.is_remark = true, doubt.name == "idle_undo"
  end
  return list
end

--- Returns a doubt for each condition of cluster:sometimes that has not held.
---@param cluster Cluster
---@return Doubt[]
function effects.examine_cases(cluster)
  local list = {}
  for name, case in ordered.pairs(cluster.steps.cases) do
    if not case.has_held then
      local key = key_of_case(name)
      table.insert(list, { name = "never_held", key = key, is_certain = true,
        text = case.place .. key .. " was never true" })
    end
  end
  return list
end

--- Describes the refused steps that may explain why a run has failed.
---@param cluster Cluster
---@param options table the options of the scenario
---@return string[]? texts nil: there are none
function effects.refusals(cluster, options)
  if doubts.is_accepted(options, "refused_step") then
    return nil
  end
  local script_steps, texts = cluster.steps, {}
  for _, doubt in pairs(script_steps.refused) do
    if not (options.workload and script_steps.struck[doubt.line]) then
      texts[doubt.text] = true
    end
  end
  return next(texts) and ordered.keys(texts)
end

return effects
