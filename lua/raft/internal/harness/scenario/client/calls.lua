-- SPDX-License-Identifier: MIT
--
-- calls.lua - the calls of a scenario's client: passes requests to the back
-- end, and their results to the coroutines that wait.

local core = require "raft.core"
local key_ages = require "raft.internal.client.common.key_ages"
local evidence = require "raft.internal.harness.scenario.evidence"
local refusal = require "raft.internal.support.refusal"
local result_calls = require "raft.internal.harness.scenario.result.calls"
local user_line = require "raft.internal.support.user_code.user_line"

local unpack = rawget(table, "unpack") or rawget(_G, "unpack")

---@class Call a call that was started and may have ended
---@field client Client
---@field verb string the method that started it
---@field number integer|false the back end's number of a request
---@field on_cancel (fun(): boolean)|false of a call that is several requests
---@field counted CountedCall|false
---@field sent SentOperation|false
---@field keyed raft.client.KeyedRequest|false
---@field is_read boolean somebody has asked for its results
---@field waiting Process[]
---@field results table? the return values, as from table.pack; nil until the
--- call ends
local Call = { __metatable = "call" }

---@class Request times are microseconds
---@field verb "propose"|"query"
---@field kind string "write", or a value of scenario_calls.READS, or "bounded"
---@field read raft.ReadKind? the user's name for that
---@field value any the command or query
---@field timeout integer?
---@field max_age integer?
---@field wait integer?
---@field index integer?
---@field key string? the caller's own, if the call is this one request
---@field sending Sending?
---@field sent SentOperation?

--- How a call is sent; see core/client/call.h.
---@alias Sending { key: string?, lane: string?, patience: integer?,
--- age: integer?, caller: string? }

local scenario_calls = { Call = Call }

--- The back end's names for the values of the option 'read'.
scenario_calls.READS = { linear = "read", stale = "stale", lease = "lease",
                         follower = "follower" }

-- Converts raft.core's record of a finished call to the list of values that
-- Call:try returns: true and the result, or else nil, message, code and detail.
local function results_of(done)
  if done.ok then
    local result
    if #done.bytes > 0 then
      result = select(2, core.decode(done.bytes))
    end
    return { true, result, n = 2 }
  end
  local message = done.message
  if done.code == "apply_failed" and #done.bytes > 0 then
    message = tostring(select(2, core.decode(done.bytes)))
  elseif message == "" then
    message = core.errors[done.code] and core.errors[done.code].text
      or done.code
  end
  local text, own, detail = refusal.for_caller(message, done.code,
    done.retry_ms)
  if own then
    return { nil, text, own, detail, n = 4 }
  end
  return { nil, message, done.code, { leader = done.leader, body = done.body },
    n = 4 }
end

local function pack(...)
  return { n = select("#", ...), ... }
end

local function finish(call, results)
  if call.keyed then
    results = pack(key_ages.finish(call.keyed, unpack(results, 1, results.n)))
  end
  call.results = results
  if call.counted then
    result_calls.finish(call.counted, call.client.handle:now(), results)
  end
  if call.sent then
    call.sent.is_answered = results[1] or results[4].refused
  end
  if not results[1] and call.verb == "propose" and not call.on_cancel then
    local code = results[3]
    evidence.count_error(call.client.errors, results[2], code,
      code == "apply_failed" or results[4].refused and code ~= "not_ready")
  elseif results[1] and call.verb == "propose" then
    evidence.note_answer(call.client.errors)
  end
  for _, process in ipairs(call.waiting) do
    call.client.processes:wake(process)
  end
  call.waiting = {}
end

--- Returns whether the call has ended.
---@return boolean
function Call:is_done()
  return self.results ~= nil
end

--- Waits until the call has ended.
---@return true? ok
---@return any result what the machine returned
---@return string? code
---@return table? detail has the leader's id in 'leader', if it is known
function Call:try()
  local processes = self.client.processes
  self.is_read = true
  if not self.results then
    local process = processes:current("call:try")
    self.waiting[#self.waiting + 1] = process
    processes:wait("call:try")
    if self.on_cancel then
      processes:check_stop("call:try") -- a stop has cancelled the call
    end
  end
  return unpack(self.results, 1, self.results.n)
end

--- Waits until the call has ended, and returns the machine's answer. A failure
--- raises an error.
---@return any result
function Call:wait()
  local ok, result, code = self:try()
  if not ok then
    user_line.raise(("client:%s: %s (%s)"):format(self.verb, tostring(result),
      tostring(code)))
  end
  return result
end

--- Ends the call with the code "cancelled", and returns whether it was active.
--- A command may still be applied.
---@return boolean was_active
function Call:cancel()
  local client = self.client
  if self.results then
    return false
  elseif self.on_cancel then
    return self.on_cancel()
  end
  client.handle:cancel(client.number, self.number)
  scenario_calls.collect(client)
  return true
end

local CALL = { cancel = Call.cancel, is_done = Call.is_done, try = Call.try,
               wait = Call.wait }
user_line.check_calls("call", CALL)

local strict_call = user_line.strict("a call", CALL)

function Call.__index(_, key)
  if CALL[key] or key == "results" then
    return CALL[key]
  end
  return strict_call(nil, key)
end

local function new(client, verb)
  return setmetatable({ client = client, verb = verb, waiting = {},
    number = false, on_cancel = false, counted = false, sent = false,
    keyed = false, is_read = false }, Call)
end

--- Sends a request.
---@param client Client
---@param where string the user's function, for messages
---@param request Request
---@param is_background boolean? it is made for a lock or a watch
---@return Call
function scenario_calls.start(client, where, request, is_background)
  client.processes:check_stop(where)
  local ok, bytes = core.encode(request.value)
  if not ok then
    user_line.raise(("%s: the command cannot be sent: %s"):format(where,
      tostring(bytes)))
  end
  local call = new(client, request.verb)
  call.sent = request.sent or false
  if not (is_background and request.wait) then -- that would seem an outage
    call.counted = result_calls.begin(client.cluster, request.verb,
      request.value) or false
  end
  if request.key then
    call.keyed = key_ages.begin(client, request.key, client.handle:now())
    request.sending = { key = request.key, age = call.keyed.age }
  end
  if client.caller ~= "" then
    request.sending = request.sending or {}
    request.sending.caller = client.caller
  end
  local number, message, code = client.handle:invoke(client.number,
    request.kind, bytes, request.timeout or client.timeout_us or nil,
    request.max_age, request.wait, request.index, request.sending)
  if number then
    call.number, client.calls[number] = number, call
  else
    finish(call, { nil, message, code, {}, n = 4 })
  end
  if client.ties then
    client.ties:made(client.number, not is_background and call or nil)
  end
  return call
end

--- Makes a Call that no single request stands for, and the function that ends
--- it with its results.
---@param client Client
---@param on_cancel fun(): boolean
---@return Call, function
function scenario_calls.open(client, on_cancel)
  local call = new(client, "start")
  call.on_cancel = on_cancel
  return call, function(...)
    finish(call, pack(...))
  end
end

--- Collects the finished calls of a client, and wakes the coroutines that wait
--- for them.
---@param client Client
function scenario_calls.collect(client)
  local done = client.handle:take(client.number)
  while done do
    local call = client.calls[done.number]
    client.calls[done.number] = nil
    if call then
      client.answered_by = done.member or false
      finish(call, results_of(done))
    end
    done = client.handle:take(client.number)
  end
end

--- Returns the results of a call once the run is over. It may have ended while
--- the cluster settled, which the statistics and the history must not see.
---@param call Call
---@return table? results nil: it has not ended
function scenario_calls.last_results(call)
  local client = call.client
  while not call.results do
    local done = client.handle:take(client.number)
    if not done then
      break
    elseif client.calls[done.number] then
      client.calls[done.number].results = results_of(done)
    end
  end
  return call.results
end

return scenario_calls
