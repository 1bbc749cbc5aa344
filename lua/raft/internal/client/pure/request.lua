-- SPDX-License-Identifier: MIT
--
-- request.lua - repeats a request until it is answered or its deadline passes.
-- The rules are those of core/client/answer.c.
--
-- Invariant: a command that may have been applied is sent again only with the
--            same session and sequence number, or with its key.

local decode = require "raft.internal.client.pure.decode"
local encode = require "raft.internal.client.pure.encode"
local errors = require "raft.internal.client.pure.errors"
local exchange = require "raft.internal.client.pure.exchange"
local failure = require "raft.internal.client.pure.failure"
local forward = require "raft.internal.client.pure.forward"
local sessions = require "raft.internal.client.pure.session"

local request = {}

---@class raft.pure.Request
---@field task raft.plain.Task
---@field client raft.plain.Client the task's sender
---@field is_command boolean?
---@field lane "urgent"|"wait"|nil an urgent command helps even if late
---@field has_key boolean?
---@field is_repeated boolean? an earlier call with its key may be applied
---@field first_sent number? since when its key may have been applied
---@field may_resend boolean whether a second attempt is always safe
---@field role string? see raft.pure.Members
---@field kind string? "write", or the kind of read
---@field refused_since number? see reconnect.lua
---@field at raft.pure.Endpoint of the latest attempt that has connected
---@field generation integer? of 'at', when that attempt began
---@field only raft.pure.Endpoint? the one member that is asked, once
---@field deadline number
---@field silence_us number how long a member may send nothing
---@field tries integer
---@field unresolved integer attempts that were neither answered nor refused
---@field sent_at number? when the attempt was sent that is still under way
---@field is_heard boolean? a member has sent a keep-alive
---@field is_slow boolean? the member of the last attempt says that it is slow
---@field is_overloaded boolean? or that it is overloaded
---@field is_crowded_out boolean? it got no turn to connect
--- (handshake_limiter.lua)
---@field has_connected_late boolean? it has left a connection to later calls
---@field forwards_to integer? the leader that the last attempt has bypassed
---@field refusal raft.pure.Response? the latest
---@field due number the next attempt does not begin earlier

local BYTES_MAX = 8 * 1024 * 1024
local SILENCE_MIN_US, SILENCE_MAX_US = 250 * 1000, 400 * 1000
local CLOSE_US, LEAVE_US = 200 * 1000, 1000 * 1000
local TRIAL_US, TRIAL_PAUSE_US = 200 * 1000, 1000 * 1000
local TRIAL_SHARE = 20 -- trials take at most one such part of the time

-- After these errors a later attempt may succeed.
local PASSING = { busy = true, closed = true, no_memory = true,
  not_leader = true, overloaded = true }

local function new(task, timeout, call)
  local client = task.sender
  timeout = timeout or client.timeout_us
  call.task, call.client, call.tries, call.unresolved = task, client, 0, 0
  call.deadline, call.due = client.sockets.now() + timeout, 0
  call.silence_us = math.max(SILENCE_MIN_US,
    math.min(timeout / 4, SILENCE_MAX_US))
  return call
end

-- ---- attempts -------------------------------------------------------------

local function is_worth_another_try(call, code)
  return not call.only and (PASSING[code]
    or code == "unknown" and call.may_resend
    or code == "machine" and not call.is_command
    or code == "too_stale" and call.tries < #call.client.members.list)
    and (call.may_resend or call.unresolved == 0)
end

-- Prepares the next attempt after an error, and returns the pause before it.
local function move_on(call, at, response)
  local members, code = call.client.members, response.code
  if code == "too_stale" then
    members:leave(call.role, at)
    return 0
  elseif code == "not_leader" and call.role == "reader" then
    members:leave(call.role, at)
    return members:pause(1)
  elseif code == "not_leader"
     and forward.maybe_begin(call, at, response.detail) then
    return 0
  elseif code == "not_leader" then
    return members:redirect(at, response.detail.address) and call.tries <= 3
      and 0 or members:pause(1)
  elseif code == "overloaded" and call.role == "reader" then
    members:leave(call.role, at)
  elseif code == "closed" or code == "machine" then
    members:failed(at, response.message)
  end
  return members:pause(call.tries, (failure.retry_ms_of(response) or 0) * 1000)
end

-- A member may send keep-alives and yet never answer, so the next call goes to
-- another. But a leader that got only the rest of a call's time is kept: the
-- detour to find it again could use up the time of every later call as well.
-- An overloaded leader is kept too, since it answers other calls.
local function on_deadline(call, at)
  if call.role == "reader" or call.role == "leader" and call.tries == 1
     and not call.is_overloaded then
    call.client.members:leave(call.role, at)
  end
end

-- Waits for at most one pause, or makes one attempt. Returns nothing if the
-- call goes on; else the final response, or false, the message and the code.
local function advance(call, method, params_of)
  local members, sockets = call.client.members, call.client.sockets
  local now = sockets.now()
  if now >= call.deadline or call.task:is_over() then
    return false, failure.why_unanswered(call)
  elseif call.role == "leader" and not call.only then
    forward.maybe_return(call.client)
  end
  local at = call.only or members:choose(call.role)
  local due = math.max(call.due, call.only and 0 or at.pause_until)
  if due > now then
    return sockets:sleep(math.min(due, call.deadline) - now)
  end
  call.tries, call.is_slow, call.is_overloaded = call.tries + 1, false, false
  local response
  if call.tries > 1 or at.failures > 0 then -- it may have to connect again
    response = sockets.isolate(exchange.run, call, at, method, params_of)
  else
    response = exchange.run(call, at, method, params_of)
  end
  if not response and not call.has_connected_late
     and sockets.now() + exchange.EARLY_US >= call.deadline then
    on_deadline(call, at)
  end
  if response then
    if errors.is_refusal[response.code] then
      call.unresolved, call.refusal = call.unresolved - 1, response
    end
    if not is_worth_another_try(call, response.code) then
      return response
    end
    call.due = sockets.now() + move_on(call, at, response)
  elseif call.sent_at or call.task:is_over() then
    return false, failure.why_unanswered(call)
  elseif at.is_denied and (call.only or members:is_hopeless()) then
    return false, at.reason, "denied"
  elseif call.only and not call.is_crowded_out then
    return false, members:describe(at), "unreachable"
  elseif not call.may_resend and call.unresolved > 0 then
    return false, "the connection was closed before a response arrived",
      "unknown"
  end
end

---@return any response, any message, any code
local function run(call, method, params_of)
  while true do
    local response, message, code = advance(call, method, params_of)
    if response ~= nil then
      return response, message, code
    end
  end
end

local function results_of(call, response, message, code)
  if not response then
    return failure.results(call, message, code)
  elseif response.code then
    return failure.results(call, response.message, response.code, response)
  end
  local after, result, why = decode.value(response.bytes, response.at)
  if not after then
    return nil, result, call.is_command and "result_lost" or why
  end
  return true, result
end

-- Moves later reads to another member if that passes a trial, as in
-- core/client/endpoint.h. Nothing runs in the background here, so the trial
-- uses time that the answered 'call' has left.
local function maybe_leave_slow(call, timeout)
  local members, now = call.client.members, call.client.sockets.now
  local began = now()
  local other = began >= members.trial_at and members:other_reader()
  if not other then
    return
  end
  members.trial_at = began + TRIAL_PAUSE_US
  local trial = new(call.task,
    math.min(TRIAL_US, timeout / 3, (call.deadline - began) / 2),
    { only = other, may_resend = false })
  local response = call.client.sockets.isolate(run, trial, "check_read",
    function() return encode { false, "follower" } end)
  members.trial_at = members.trial_at + TRIAL_SHARE * (now() - began)
  if response and not response.code and not trial.is_slow then
    members.current.reader = other
  end
end

-- ---- sessions -------------------------------------------------------------

local function no_params()
  return "\144"
end

-- Returns the client's session, or nil and the results of a failure. Concurrent
-- calls take turns, one attempt at a time, so that they do not open a session
-- each. A turn expires, since the call that has it may be dropped.
---@return any session, any message, any code, table? detail
local function session_for(command)
  local client, now = command.client, command.client.sockets.now
  if client.session then
    return client.session
  end
  local call = new(command.task, command.deadline - now(),
    { role = "leader", kind = "write", may_resend = true })
  while not client.session do
    local response, message, code
    if client.opening_until > now() and now() < call.deadline
       and not call.task:is_over() then
      client.sockets:sleep(client.members:pause(0))
      call.refusal = client.opening_refusal
    else
      local turn = now() + call.silence_us
      client.opening_until = turn
      response, message, code = advance(call, "open_session", no_params)
      client.opening_refusal = call.refusal
      client.opening_until = client.opening_until == turn and 0
        or client.opening_until
    end
    if code == "timeout" and not call.is_heard then
      call.unresolved, call.sent_at = 0, nil -- the command was never sent
      message, code = failure.why_unanswered(call)
    end
    if response ~= nil then
      local ok, id, why, detail = results_of(call, response, message, code)
      if not ok then
        return nil, id, why, detail
      end
      client.session = client.session or sessions.new(id --[[@as integer]])
    end
  end
  return client.session
end

local function propose_in_session(call, body)
  local client = call.client
  while true do
    local session, message, code, detail = session_for(call)
    if not session then
      return nil, message, code, detail
    end
    local sequence = session:take(call.deadline)
    local response
    response, message, code = run(call, "propose", function()
      return "\148" .. body .. encode(session.id) .. encode(sequence)
        .. encode(math.min(session:lowest(client.sockets.now()), sequence))
    end)
    local is_overtaken = sequence < session.first
    session:finish(sequence)
    code = response and response.code or code
    if code == "result_lost" and is_overtaken then
      -- Members say so of every number below 'first', applied or not.
      return failure.results(call, failure.why_unanswered(call))
    end
    -- A session belongs to the name in a certificate, which may have changed.
    -- If the client may not write at all, it is denied a new session too.
    local is_denied = response and code == "denied"
    if code ~= "session_expired" and not is_denied then
      return results_of(call, response, message, code)
    end
    client.session = client.session ~= session and client.session or nil
    if is_denied and call.unresolved > 0 then
      return results_of(call, response)
    elseif call.unresolved > 1 then
      return failure.results(call, "the session has expired; the command may"
        .. " have been applied before", code)
    end
    call.unresolved = 0
    call.due = call.tries > 1
      and client.sockets.now() + client.members:pause(call.tries) or 0
  end
end

-- ---- keys -----------------------------------------------------------------

-- 'age' is the time since an earlier call that may have been applied.
local function propose_with_key(call, body, key, age)
  local now = call.client.sockets.now
  call.has_key, call.is_repeated = true, age ~= nil
  call.first_sent = age and now() - age
  local function params_of()
    local age_ms
    if age or call.unresolved > 1 then -- this attempt counts already
      age_ms = math.floor(math.max(0, now() - call.first_sent) / 1000) + 1
    else
      call.first_sent = now()
    end
    return "\146" .. body .. encode { key = key, age_ms = age_ms }
  end
  return results_of(call, run(call, "propose", params_of))
end

-- ---- requests -------------------------------------------------------------

local function body_of(value)
  local body, message = encode(value)
  if not body then
    return nil, message, "invalid"
  elseif #body > BYTES_MAX then
    return nil, ("expected a value of at most %d bytes, got one of %d"):format(
      BYTES_MAX, #body), "too_large"
  end
  return body
end

---@param task raft.plain.Task
---@param command any
---@param timeout number? microseconds
---@param key string?
---@param lane string? as for the C client
---@param ... any patience, may_pass and age, likewise; only the age counts
---@return true? ok, any result, string? code, table? detail
function request.propose(task, command, timeout, key, lane, ...)
  local body, message, code = body_of(command)
  if not body then
    return nil, message, code
  end
  local has_session = task.client.has_session and not key
  local call = new(task, timeout, { role = "leader", is_command = true,
    kind = "write", may_resend = has_session or key ~= nil,
    lane = lane == "urgent" and lane or nil })
  if has_session then
    return propose_in_session(call, body)
  elseif key then
    local _, _, age = ...
    return propose_with_key(call, body, key, age)
  end
  return results_of(call, run(call, "propose", function()
    return "\145" .. body
  end))
end

---@param task raft.plain.Task
---@param query any
---@param read_kind string
---@param timeout integer? microseconds
---@param ... any max_age, index, wait and cursor, as for the C client
---@return true? ok, any result, string? code, table? detail
function request.query(task, query, read_kind, timeout, ...)
  local max_age, index, wait, cursor = ...
  local body, message, code = body_of(query)
  if not body then
    return nil, message, code
  end
  local now = task.client.sockets.now
  local call = new(task, timeout, { may_resend = true, kind = read_kind,
    role = (read_kind == "stale" or read_kind == "follower") and "reader"
      or "leader" })
  local wait_until = wait and wait > 0 and now() + wait
  call.deadline = call.deadline + (wait or 0)
  call.lane = wait_until and "wait" or nil
  local response
  response, message, code = run(call, "query", function()
    -- A retry sends what remains of the wait.
    local bounds = { max_age_us = max_age, index = index, follow = cursor,
      wait_us = wait_until and math.max(1, math.ceil(wait_until - now()))
        or nil }
    return next(bounds)
      and "\147" .. body .. encode(read_kind) .. encode(bounds)
      or "\146" .. body .. encode(read_kind)
  end)
  if response and call.is_slow and call.role == "reader" then
    maybe_leave_slow(call, timeout or task.client.timeout_us)
  end
  return results_of(call, response, message, code)
end

--- Leaves the lines in which calls of the task's sender wait. Those calls may
-- never be resumed, so they cannot do that themselves.
---@param task raft.plain.Task
function request.leave_lines(task)
  local now, tickets = task.sender.sockets.now, {}
  for _, ticket in pairs(task.sender.tickets) do
    tickets[#tickets + 1] = ticket
  end
  local ends = now() + LEAVE_US
  for _, ticket in ipairs(tickets) do
    if now() < ends then
      request.propose(task, { "line.leave", ticket }, ends - now(), nil,
        "urgent")
    end
  end
end

--- Closes the session of the task's sender, if its leader is known. A session
-- that stays open expires.
---@param task raft.plain.Task
function request.close_session(task)
  local session, members = task.sender.session, task.sender.members
  if session and members.current.leader then
    local call = new(task, CLOSE_US, { only = members.current.leader,
      may_resend = false, role = "leader" })
    run(call, "close_session", function()
      return encode { session.id }
    end)
  end
end

--- Sends a request to one member, once.
---@param task raft.plain.Task
---@param endpoint integer the member's position, from 0
---@param method string
---@param params any[]
---@param timeout integer? microseconds
---@return true? ok, any result, string? code, table? detail
function request.ask(task, endpoint, method, params, timeout)
  local call = new(task, timeout, { may_resend = false,
    only = task.client.members.list[endpoint + 1] })
  return results_of(call, run(call, method, function()
    return encode(params)
  end))
end

return request
