-- SPDX-License-Identifier: MIT
--
-- calls.lua - a client's pending calls and its event loop. "The C client" is
-- client.handle (core/client), which does the network I/O.
--
-- When a call completes, its callback runs, the coroutines that wait for it
-- continue, and call:wait() returns. All of this happens in calls.dispatch, so
-- a callback never runs inside the function that started its call.

local core = require("raft.core")
local coroutines = require("raft.internal.client.common.coroutines")
local line = require("raft.internal.client.common.wait_queue")
local methods = require("raft.internal.client.common.methods")
local refusal = require("raft.internal.support.refusal")
local shield = require("raft.internal.client.common.shield")
local waits = require("raft.internal.client.common.waits")

local calls = {}

local gethook, setmetatable = shield.gethook, setmetatable
local shields = shield.threads
local unpack = rawget(table, "unpack") or rawget(_G, "unpack")

--- One command, query or status request that the client has accepted.
---@class raft.Call
---@field client raft.Client
---@field number integer? the C client's number for the request; nil: the C
--- client refused it
---@field result any result of a call that succeeded; PENDING until the call
--- ends
---@field results table? all results of any other call, with their count 'n'
---@field on_cancel (fun(): boolean)? see calls.open
---@field give_up function? like cancel, but a sent command gets its answer
---@field is_step true? a task has made it, and decides whether to repeat it
---@field waiters thread[]? the coroutines that wait for the call
local Call = {}
Call.__index = Call

local PENDING = {}

--- The longest time that one loop iteration waits for the network.
calls.WAIT_MAX_US = 100 * 1000

-- ---- calls ----------------------------------------------------------------

local function pack(...)
  return { n = select("#", ...), ... }
end

local function results_of(call)
  if call.results then
    return unpack(call.results, 1, call.results.n)
  end
  return true, call.result
end

-- Tells a coroutine that waits in the option poll that there is work for it.
-- The C client does so by itself for its requests.
local function ring(client)
  if client.scheduler then
    client.scheduler:ring()
  end
end

-- Moves the coroutines in 'tasks' to the ready queue.
---@param client raft.Client
---@param tasks thread[]
local function wake_tasks(client, tasks)
  local ready = client.ready
  for i = 1, #tasks do
    ready[#ready + 1], tasks[i] = tasks[i], nil
  end
end

-- Stores the result of one call and wakes the coroutines that wait for it. The
-- call's callback runs last, so that an error in it cannot skip these steps.
---@param client raft.Client
---@param call raft.Call
---@param callback function|false|nil
---@param result any
local function finish(client, call, callback, result)
  call.result = result
  client.count = client.count - 1
  if call.waiters then
    wake_tasks(client, call.waiters)
  end
  ring(client)
  if callback then
    shield.outside(callback, results_of(call))
  end
end

-- Calls stay in the queue until their turn, since a callback may never return.
---@param client raft.Client
local function finish_refused(client)
  local queue, last = client.refused, client.refused.last
  while queue.first <= last do
    local refused = queue[queue.first]
    queue[queue.first], queue.first = nil, queue.first + 1
    finish(client, refused.call, refused.callback)
  end
end

--- Makes the Call for a request that was just passed to the C client. If the C
-- client refused it, the call ends in the next loop iteration, because a
-- callback must not run before the caller has the Call.
---@param client raft.Client
---@param callback function?
---@param number integer? number of the request; nil: it was refused
---@param message string? why it was refused
---@param code string? the error code of the refusal
---@return raft.Call
function calls.track(client, callback, number, message, code)
  local call = setmetatable(
    { client = client, number = number, result = PENDING }, Call)
  client.count = client.count + 1
  if number then
    client.calls[number] = call
    client.callbacks[number] = callback or false
  else
    call.results = pack(nil, message, code)
    local queue = client.refused
    queue.last = queue.last + 1
    queue[queue.last] = { call = call, callback = callback }
    ring(client)
  end
  return call
end

--- Makes a Call that no single request stands for, and the function that ends
-- it with its results.
---@param client raft.Client
---@param callback function?
---@param on_cancel fun(): boolean
---@return raft.Call, function
function calls.open(client, callback, on_cancel)
  local call = { client = client, result = PENDING, on_cancel = on_cancel }
  return setmetatable(call, Call), function(...)
    call.results, client.count = pack(...), client.count + 1
    finish(client, call, callback)
  end
end

--- Stops waiting for the results: the call ends with the code "cancelled". The
-- cluster may still apply the command, or may have applied it. The client tells
-- the member of a cancelled command at once.
---@return boolean was_active false if the call had already ended or was refused
function Call:cancel()
  methods.check_self(self, Call, "cancel", "call")
  local handle = self.client.handle
  if shield.is_needed(self.client) then
    return shield.run(Call.cancel, self)
  elseif self.result ~= PENDING or handle:is_closed() then
    return false
  end
  return self.number ~= nil and handle:cancel(self.number)
    or self.on_cancel ~= nil and self.on_cancel()
end

--- Returns whether the call has ended.
---@return boolean is_done
function Call:is_done()
  methods.check_self(self, Call, "is_done", "call")
  return self.result ~= PENDING
end

---@param client raft.Client
---@param call raft.Call must be pending
local function wait_for(client, call)
  local task, tasks = coroutine.running(), client.tasks
  if task and tasks[task] then
    local waiters = call.waiters
    if waiters then
      waiters[#waiters + 1] = task
    else
      call.waiters = { task }
    end
    repeat
      tasks[task] = "waiting"
      coroutine.yield()
    until call.result ~= PENDING
    tasks[task] = "running"
  elseif client.scheduler and client.scheduler:can_wait() then
    client.scheduler:delegate(wait_for, call)
  else
    repeat
      calls.iterate(client, calls.WAIT_MAX_US)
      if call.result == PENDING and shields[task] then
        shield.pause()
      end
    until call.result ~= PENDING
  end
end

--- Waits until the call ends. Within client:go, or with the option 'poll',
--- other coroutines continue meanwhile. Otherwise this blocks the thread.
---@return true? ok
---@return any result the answer; on failure: the error message
---@return string? code
---@return table? detail has 'leader' and 'retry_ms', if they are known
function Call:wait()
  methods.check_self(self, Call, "wait", "call")
  if self.result == PENDING then
    if gethook() and shield.is_needed(self.client) then
      return shield.run(Call.wait, self)
    end
    wait_for(self.client, self)
  end
  return results_of(self)
end

--- Waits for a request that was just passed to the C client, and returns its
-- results as call:wait does. The program never sees the Call of such a request,
-- so after a success the Call object is reused for a later request.
---@param client raft.Client
---@param number integer? as for calls.track
---@param message string?
---@param code string?
---@return true? ok
---@return any result
---@return string? code
---@return table? detail
function calls.await(client, number, message, code)
  local spare = client.spare_calls
  local call = spare[#spare]
  if call and number then
    spare[#spare] = nil
    client.calls[number] = call
    client.count = client.count + 1
  else
    call = calls.track(client, nil, number, message, code)
  end
  wait_for(client, call)
  if call.results then
    return results_of(call)
  end
  local result = call.result
  call.result = PENDING
  spare[#spare + 1] = call
  return true, result
end

-- ---- the event loop -------------------------------------------------------

-- Delivers the rest of the results that take_batch fetched from the C client.
-- The position in the batch is stored in the client, because a callback may
-- raise an error, re-enter the event loop, or never return.
---@param client raft.Client
local function finish_batch(client)
  local pending, numbers, results = client.calls, client.numbers, client.results
  local callbacks, position = client.callbacks, client.finished + 1
  local thread
  while position <= client.batch_size do
    local number, result = numbers[position], results[position]
    local call = pending[number]
    client.finished = position
    results[position] = false
    if call then
      pending[number] = false
      call.result = result
      client.count = client.count - 1
      if call.waiters then
        wake_tasks(client, call.waiters)
      end
      local callback = callbacks[number]
      if callback then
        callbacks[number] = false
        thread = thread or coroutine.running() or true
        if shields[thread] then
          shield.outside(callback, true, result)
        else
          callback(true, result)
        end
      end
    end
    position = client.finished + 1
  end
end

---@param client raft.Client
---@return boolean false if no call has ended, or if the next finished call has
--- failed and must be fetched by finish_next
local function take_batch(client)
  client.batch_size = client.handle:take_batch(client.numbers, client.results)
  client.finished = 0
  return client.batch_size > 0
end

-- Lets a task take the place of a call's request.
local function hand_over(client, call, callback, refused)
  local rest = client:go_on(refused, function(...)
    call.results = pack(...)
    finish(client, call, callback)
  end)
  call.number = nil
  function call.on_cancel()
    return rest:cancel()
  end
end

-- Fetches one finished call from the C client and completes it. This handles
-- the calls that take_batch leaves out, such as failed ones.
---@return boolean false when the C client had no further results
local function finish_next(client)
  local number, ok, result, code, leader, retry_ms, refused
    = client.handle:take()
  if not number then
    return false
  end
  local call = client.calls[number]
  if not call then
    return true
  end
  local callback = client.callbacks[number]
  client.calls[number], client.callbacks[number] = false, false
  if not ok then
    local text, own, detail = refusal.for_caller(result, code, retry_ms)
    if refused and not call.is_step and line.has_met_index(own, detail) then
      hand_over(client, call, callback, refused)
      return true
    end
    call.results = own and pack(nil, text, own, detail)
      or pack(nil, result, code, (leader or retry_ms)
        and { leader = leader, retry_ms = retry_ms } or nil)
  end
  finish(client, call, callback, result)
  return true
end

--- Completes all calls whose results have arrived, and resumes the coroutines
-- that waited for them. Does not wait.
---@param client raft.Client
function calls.dispatch(client)
  ring(client)
  local refused = client.refused
  if refused[refused.first] then
    finish_refused(client)
  end
  repeat
    finish_batch(client)
  until not (take_batch(client) or finish_next(client))
  if client.waits then
    waits.wake(client)
  end
  if client.ready[1] then
    coroutines.resume_ready(client)
  end
end

--- Returns whether calls.dispatch has work that need not wait for the network.
---@param client raft.Client
---@return boolean
function calls.has_work(client)
  return client.refused.first <= client.refused.last or #client.ready > 0
    or client.finished < client.batch_size
end

--- Runs one iteration of the event loop, which sends requests, receives answers
-- and completes calls.
---@param client raft.Client
---@param wait_us number how long to wait for the network when nothing is ready
function calls.iterate(client, wait_us)
  local left_us = client.waits and waits.timeout(client)
  if calls.has_work(client) then
    wait_us = 0
  elseif left_us and left_us < wait_us then
    wait_us = left_us
  end
  if not client.handle:is_closed() then
    client.handle:turn(wait_us)
  elseif left_us then
    core.poll({}, {}, wait_us)
  end
  calls.dispatch(client)
end

return calls
