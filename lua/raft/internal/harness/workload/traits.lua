-- SPDX-License-Identifier: MIT
--
-- traits.lua - describes every sort of workload in the same terms, so that
-- other directories need not tell the sorts apart. In a hand-written workload,
-- fields such as 'machine', 'kind' and 'parts' may mean anything.

local Workload = require "raft.internal.harness.workload.clients"

local traits = {}

---@class WorkloadTraits
---@field machine string? the scenario's default machine
---@field parts table[]? of workload.all
---@field model string|table|nil
---@field has_transactions boolean?
---@field is_generated boolean? luaraft makes the calls, and records them
---@field user_checks { model: any, judge: function? }? those that a user wrote
---@field records_refusals boolean? it has the method is_answer
---@field has_writer boolean? the method writer makes further commands
---@field judges_result boolean? its judge also takes the run's result, and
--- accepts a run that ended early

---@param workload table? nil: the scenario has none
---@return WorkloadTraits
function traits.of(workload)
  if not workload or workload.is_absent then
    return {}
  end
  local result = { machine = workload.names_machine and workload.machine,
    judges_result = workload.is_maelstrom }
  if not workload.judge_so_far then
    result.model, result.user_checks = workload.model, { model = workload.model,
      judge = workload.judge and function(h) return workload:judge(h) end }
    return result
  end
  local kind = workload.kind or workload
  result.is_generated, result.parts = true, workload.parts
  result.model, result.has_transactions = kind.model, kind.has_transactions
  result.user_checks = workload.is_custom and workload.kind
  result.records_refusals = workload.is_custom
  result.has_writer = getmetatable(workload) == Workload
  return result
end

return traits
