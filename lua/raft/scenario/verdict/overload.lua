-- SPDX-License-Identifier: MIT
--
-- overload.lua - takes the verdict from a run that a slow host may have failed.
--
-- Only a plain program in real time has result.lag_us. Lag can explain timeouts
-- and missing convergence, but never a violation of safety.

local verdict = require "raft.scenario.verdict"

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

local function is_liveness(result, is_cut_short)
  local name, detail = result.violation.name, result.detail
  if name ~= "workload" or type(detail) ~= "table" then
    return name == "expectation"
  end
  return detail.is_liveness
    or is_cut_short and detail.identity == "availability"
end

--- Makes a result inconclusive if lag can explain why it did not pass.
---@param result SimResult
---@param cluster Cluster
---@param read table the options of the scenario
function overload.excuse(result, cluster, read)
  if (result.lag_us or 0) <= LAG_US or result.ok or result.not_applicable then
    return
  end
  local symptom = result.violation and result.violation.text or result.unknown
  if result.violation and has_ended_early(result, cluster) then
    result.violation = nil
    verdict.of_beginning(cluster, read, result)
  end
  if not result.violation or is_liveness(result, cluster.recorded.is_cut_short)
  then
    result.violation = nil
    result.unknown = ("the host is overloaded, or messages multiply: the"
      .. " network was %.1f s behind the clock (limit: %g s), so this proves"
      .. " nothing: %s"):format(result.lag_us / 1e6, LAG_US / 1e6, symptom)
  end
end

return overload
