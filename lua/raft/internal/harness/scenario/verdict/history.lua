-- SPDX-License-Identifier: MIT
--
-- history.lua - the findings of the user's code: an error of the script, and
-- what the workload's model and judge say about the history.

local active_faults = require "raft.internal.harness.nemesis.active"
local checkers = require "raft.internal.checker.checkers"
local messages = require "raft.internal.support.messages"
local processes = require "raft.internal.harness.scenario.processes"
local recorder = require "raft.internal.harness.scenario.recorder"
local run_limits = require "raft.internal.support.user_code.limits"
local traits = require "raft.internal.harness.workload.traits"
local user_line = require "raft.internal.support.user_code.user_line"

local history = {}

local function of_error(failure, result)
  result.traceback = failure.traceback
  return { name = "scenario", text = failure.text,
    is_endless = failure.is_endless }
end

---@param run EndedRun
---@return Findings
function history.examine_script(run)
  local cluster = assert(run.cluster)
  local failure = cluster.processes.failure
  if not failure or run.result.interrupted then -- Ctrl-C may have caused it
    return nil
  end
  local problem = failure.problem
  if type(problem) == "table" and rawget(problem, "not_applicable") then
    return { name = "not_applicable", text = problem.not_applicable }
  end
  local finding = of_error(failure, run.result)
  finding.is_misuse = active_faults.of(cluster).is_misused
  return finding
end

local function by_model(recorded, result)
  result.check = recorded:check()
  if result.check.verdict == "not" then
    return { name = "linearizable",
      text = "no order of the operations explains the history" }
  elseif result.check.verdict == "unknown" then
    return { name = "no_result",
      text = "the history could not be checked within its limits" }
  end
end

-- Returns the message for a workload's judge() that returned neither true nor a
-- message.
local function missing_message(judge, answer)
  return user_line.function_place(judge) .. "judge: " .. select(2,
    messages.expected("true, or nil and a message", answer))
    .. (answer == nil and "" or " and no message")
end

-- Returns the number of the operation that a judge has named. The detail is the
-- user's own table, so its field may also mean something else.
local function named_operation(recorded, detail)
  local named = type(detail) == "table" and detail.operation
  if type(named) == "table" then
    named = named.number
  end
  return recorded.operations[named] and named
end

local function by_judge(recorded, workload, result)
  local ok, message, detail
  if traits.of(workload).judges_result then
    ok, message, detail = workload:judge(recorded, result)
  else
    ok, message, detail = checkers.read_verdict(recorded,
      workload:judge(recorded))
  end
  result.detail = detail
  if ok == nil and type(detail) == "table" and detail.verdict == "unknown"
  then
    return { name = "no_result", text = tostring(message) }
  elseif not ok then
    return { name = "workload", operation = named_operation(recorded, detail),
      text = message == nil and missing_message(workload.judge, ok)
        or tostring(message) }
  end
end

--- Checks the history with its model, and with the judge of 'workload'. Both
--- are user code, so they run in a scenario coroutine, which reports errors at
--- the user's line. A replay rebuilds the history from its operations.
---@param run EndedRun
---@param workload table|false|nil
---@return StageFinding?
function history.check(run, workload)
  local alone = processes.new(nil, { limits = run_limits.LIMITS.judge })
  local result, options, finding = run.result, run.options, nil
  alone:spawn(run.place, function()
    local recorded = run.cluster and run.cluster.recorded
      or recorder.of(options.schedule, run.handle:operations(),
        options.workload)
    if #recorded:events() == 0 then
      return
    end
    result.history, recorded.isolation = recorded, run.handle:isolation()
    finding = recorded.model and by_model(recorded, result)
    if workload and workload.judge
       and not (finding and finding.name == "linearizable") then
      finding = by_judge(recorded, workload, result) or finding
    end
  end)
  alone:run()
  return alone.failure and of_error(alone.failure, result) or finding
end

---@param workload table?
---@return boolean
function history.is_checked(workload)
  return workload ~= nil and (workload.model ~= nil or workload.judge ~= nil)
end

--- An interrupted run has no final reads, so it gets only the checks that hold
--- for every beginning of a correct run.
---@param run EndedRun
---@return Findings
function history.examine(run)
  local workload = run.options.workload
  if not run.cluster then
    return workload and history.check(run, workload)
  elseif run.result.interrupted then
    return history.check(run, workload and workload.judge_so_far and {
      judge = function(_, recorded) return workload:judge_so_far(recorded) end,
    })
  end
  local finding = history.check(run, workload)
  if history.is_checked(workload) and not (finding or run.result.history) then
    return { name = "no_history", text = run.place .. "the clients wrote"
      .. " nothing to cluster:history(), so there was nothing to check" }
  end
  return finding
end

return history
