-- SPDX-License-Identifier: MIT
--
-- overload.lua - excuses a run that a slow host may have failed.
--
-- Only a plain program in real time has result.lag_us. Lag can explain timeouts
-- and missing convergence, but never a violation of safety.

local history = require "raft.internal.harness.scenario.verdict.history"
local traits = require "raft.internal.harness.workload.traits"

local overload = {}

local LAG_US = 1000000 -- a common timeout of programs

-- Violations that end a run before its history is checked.
local function has_ended_early(result, cluster)
  local violation = result.violation
  if violation.name == "scenario" then -- a timeout in the workload's setup
    return not cluster.recorded.operations[1]
      and (result.calls.timeout or result.calls.unknown)
  end
  return violation.is_timeout or violation.name == "storm"
    or violation.name == "liveness"
end

local function is_liveness(name, detail, is_cut_short)
  if name ~= "workload" or type(detail) ~= "table" then
    return name == "expectation"
  end
  return detail.is_liveness
    or is_cut_short and detail.identity == "availability"
end

--- Excuses a run if lag can explain why it did not pass.
---@param run EndedRun
---@return Findings
function overload.examine(run)
  local result, cluster = run.result, assert(run.cluster)
  if (result.lag_us or 0) <= LAG_US or result.ok or result.not_applicable then
    return nil
  end
  local wrong = result.violation ---@type StageFinding?
  local symptom = wrong and wrong.text or result.unknown
  if wrong and has_ended_early(result, cluster) then
    local workload = run.options.workload
    cluster.recorded.is_cut_short = true
    wrong = history.check(run, traits.of(workload).judges_result and workload)
  end
  if wrong and wrong.name ~= "no_result"
     and not is_liveness(wrong.name, result.detail,
       cluster.recorded.is_cut_short) then
    return wrong
  end
  return { name = "overload", text = ("the host is overloaded, or messages"
    .. " multiply: the network was %.1f s behind the clock (limit: %g s), so"
    .. " this proves nothing: %s"):format(result.lag_us / 1e6, LAG_US / 1e6,
    symptom) }
end

return overload
