-- SPDX-License-Identifier: MIT
--
-- wait_queue.lua - proposes a command that waits in a service's line until it
-- is ready. Real clients, scenarios and workloads share this loop; the other
-- side is service/dispatch.lua.

local wait_queue = {}

--- The pause before a request that found no member is repeated.
wait_queue.PAUSE_US = 100 * 1000

---@class raft.client.Link how the loop reaches a cluster; the functions block
---@field now fun(): number monotonic time, in microseconds
---@field sleep fun(us: number)
---@field propose fun(command: any, attempt: integer?, left_us: number?): ...
--- 'left_us' is what remains of the wait
---@field query fun(query: any, wait_us: number): any, any, any, any
---@field may_repeat (fun(): boolean)? whether the command may be tried again
--- although an earlier attempt may have run it, or has met a full disk
---@field resume (fun(): integer, string?)? the attempt to begin with, and its
--- ticket

-- After these errors nothing was done, and a later request may succeed.
local PASSING = { busy = true, not_leader = true, overloaded = true,
  unreachable = true }
-- After these errors the command may have run, and its result is not known.
local IN_DOUBT = { result_lost = true, session_expired = true, timeout = true,
  unknown = true }

-- A service's refusal may have any code. And a client that is at its own limit
-- must say so, because no member would.
local function is_final(detail)
  return detail ~= nil and (detail.refused or detail.client_is_full)
end

--- Returns whether a call has met a closed index, and has had no effect.
---@param code string?
---@param detail table?
---@return boolean
function wait_queue.has_met_index(code, detail)
  return code == "indexing" and detail ~= nil and detail.retry_ms ~= nil
end

--- Returns whether a failed query is worth repeating.
---@param code string?
---@param detail table?
---@return boolean
function wait_queue.may_ask_again(code, detail)
  return wait_queue.has_met_index(code, detail)
    or (PASSING[code] or code == "timeout" or code == "unknown")
    and not is_final(detail)
end

--- Returns whether a failed command is worth repeating.
---@param code string?
---@param detail table?
---@param is_lock boolean? it may run twice, and takes a full disk for an outage
---@return boolean?
function wait_queue.may_try_again(code, detail, is_lock)
  if is_final(detail) then
    return false
  elseif is_lock and (IN_DOUBT[code] or code == "disk_full") then
    return true
  end
  return PASSING[code]
end

-- Returns true when it is the ticket's turn, or else the results of a failure.
-- It asks even if the wait has ended: a call that is repeated with its key gets
-- the old ticket, whose next attempt may have succeeded. For the same reason,
-- the outcome is unknown until a member has answered.
local function await_turn(link, ticket, ends)
  local is_answered = false
  repeat
    local ok, is_turn, code, detail = link.query({ "line.turn", ticket },
      math.max(1, ends - link.now()))
    is_answered = is_answered or ok == true
    if ok and is_turn then
      return true
    elseif not ok and not wait_queue.may_ask_again(code, detail) then
      return nil, is_turn, code, detail
    elseif not ok then
      link.sleep(wait_queue.PAUSE_US)
    end
  until link.now() >= ends
  if not is_answered then
    return nil, "no member answered before the wait ended", "timeout"
  end
  return nil, "the command was not ready before the wait ended", "not_ready",
    { refused = true }
end

--- Proposes a command, and waits while it is not ready.
---@param link raft.client.Link
---@param command any
---@param wait_us number
---@return true? ok
---@return any result on failure: the error message
---@return any detail on success, 'age_us' is the time since the successful
--- attempt was sent; on failure, this is the error code
---@return table? detail
function wait_queue.propose(link, command, wait_us)
  local ends, attempt, ticket = link.now() + wait_us, 1, nil
  if link.resume then
    attempt, ticket = link.resume()
  end
  local ok, answer, code, detail, may_have_run
  repeat
    local sent = link.now()
    ok, answer, code, detail = link.propose({ "line.try", command, ticket },
      attempt, math.max(0, ends - sent))
    if ok and type(answer) ~= "table" then
      return nil, "the option wait needs a machine made with raft.service",
        "unknown"
    elseif ok and not answer.ticket then
      return true, answer.result, { age_us = link.now() - sent }
    elseif ok then
      ticket, attempt = answer.ticket, attempt + 1
      ok, answer, code, detail = await_turn(link, ticket, ends)
    elseif link.now() < ends and wait_queue.may_try_again(code, detail,
        link.may_repeat and link.may_repeat()) then
      link.sleep(wait_queue.PAUSE_US)
      ok, may_have_run = true, may_have_run or IN_DOUBT[code]
    end
  until not ok
  if may_have_run and not (IN_DOUBT[code] or detail and detail.refused) then
    answer = answer .. "; an earlier attempt may have been applied"
  end
  if ticket then
    link.propose { "line.leave", ticket } -- if this fails, it costs one claim
  end
  return nil, answer, code, detail
end

return wait_queue
