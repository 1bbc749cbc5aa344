-- SPDX-License-Identifier: MIT
--
-- failure.lua - the error with which a request ends. The rules and the messages
-- are those of core/client/call.c.
--
-- Invariant: a command ends with a refusal (errors.is_refusal) only if each of
--            its attempts was refused.

local errors = require "raft.internal.client.pure.errors"
local refusal = require "raft.internal.support.refusal"

local failure = {}

local SLOW_US = 100 * 1000

local UNTIL_DEADLINE = {
  busy = "leadership was being transferred until the deadline, nothing was"
    .. " applied: ",
  not_leader = "no leader is known, nothing was applied: ",
  overloaded = "the members were overloaded until the deadline, nothing was"
    .. " applied: ",
}

local function is_in_doubt(call)
  return call.is_command and call.unresolved > 0
end

--- Returns the pause that a member has asked for.
---@param response raft.pure.Response?
---@return number? milliseconds
function failure.retry_ms_of(response)
  local ms = response and response.detail.retry_ms
  return type(ms) == "number" and ms > 0 and ms <= 10000 and ms or nil
end

--- Returns the results of a call that has failed.
---@param call raft.pure.Request
---@param message string
---@param code string
---@param response raft.pure.Response?
---@return nil, string message, string code, table? detail
function failure.results(call, message, code, response)
  if errors.is_refusal[code] and is_in_doubt(call) then
    message, code = "an earlier attempt may be applied; the last one was"
      .. " refused: " .. message, "unknown"
  elseif code == "timeout" and call.is_overloaded then
    message = "the cluster is overloaded: " .. message
  end
  local text, own, detail = refusal.for_caller(message, code,
    response and response.detail.retry_ms)
  if own then
    return nil, text --[[@as string]], own, detail
  end
  response = response or call.refusal
  local leader, retry_ms = response and response.detail.leader,
    failure.retry_ms_of(response)
  leader = leader ~= 0 and leader or nil
  return nil, message, code,
    (leader or retry_ms) and { leader = leader, retry_ms = retry_ms } or nil
end

--- Explains a call that ends without a response.
---@param call raft.pure.Request
---@return string message, string code
function failure.why_unanswered(call)
  local client, in_doubt = call.client, is_in_doubt(call)
  if call.task.is_cancelled and call.task.is_exiting then
    return "the worker of nginx is exiting", "closed"
  elseif call.task.is_cancelled then
    return "cancelled", "cancelled"
  elseif call.task:is_over() and in_doubt then
    return "the outcome is unknown", "unknown"
  elseif call.task:is_over() then
    return "the client was closed", "closed"
  elseif in_doubt then
    return "the deadline passed, the outcome is unknown", "timeout"
  end
  local members, is_reached, denial = client.members, false, nil
  for _, at in ipairs(members.list) do
    if call.refusal and at.reason == call.refusal.message then
      is_reached = true
    end
    if at.is_denied and not denial then
      denial = at.reason
    end
  end
  local is_slow = call.sent_at and call.deadline - call.sent_at >= SLOW_US
  local code = not is_slow and is_reached and call.refusal.code
  if code == "not_leader" and (call.refusal.detail.leader or 0) ~= 0 then
    return "the leader was not reached, nothing was applied: "
      .. members:describe(call.only), code
  elseif code and UNTIL_DEADLINE[code] then
    return UNTIL_DEADLINE[code] .. members:describe(call.only), code
  elseif is_slow or call.unresolved > 0 then
    return "the deadline passed before a response arrived: "
      .. members:describe(call.only), "timeout"
  elseif denial and not call.only then
    return denial, "denied"
  elseif call.is_crowded_out then
    return "no member could be reached in time, nothing was sent: too many"
      .. " calls wait for a connection", "unreachable"
  end
  return "no member could be reached in time, nothing was sent: "
    .. members:describe(call.only), "unreachable"
end

return failure
