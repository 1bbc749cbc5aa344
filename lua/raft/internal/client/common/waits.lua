-- SPDX-License-Identifier: MIT
--
-- waits.lua - coroutines of client:go that wait for something else than a call:
-- for a time, for cqueues, or for a callback of the host's event loop.

local heap = require("raft.internal.support.heap")

local waits = {}

local unpack = rawget(table, "unpack") or rawget(_G, "unpack")

-- How often the client looks at sockets and conditions of cqueues.
local POLL_US = 2000

---@class raft.client.Sleeper: raft.support.Due
---@field task thread? nil: the sleep is over
---@field due number monotonic time, in microseconds

---@class raft.client.Waits
---@field sleepers raft.support.Heap of raft.client.Sleeper
---@field controller any a controller of cqueues, while coroutines wait in it
---@field answers table<thread, table> what cqueues.poll will return to them

--- Returns the client's waits, which are made only when the first is needed.
---@param client raft.Client
---@return raft.client.Waits
local function waits_of(client)
  client.waits = client.waits or { sleepers = heap.new(), answers = {} }
  return client.waits
end

--- Makes a coroutine ready at the time 'due'.
---@param client raft.Client
---@param task thread
---@param due number
---@return raft.client.Sleeper
function waits.sleep(client, task, due)
  local sleeper = { task = task, due = due }
  waits_of(client).sleepers:add(sleeper)
  return sleeper
end

--- Makes a sleeping coroutine ready, unless its sleep is over. The sleeper
-- stays in the heap until it is the earliest.
---@param client raft.Client
---@param sleeper raft.client.Sleeper
function waits.end_sleep(client, sleeper)
  if sleeper.task then
    client.ready[#client.ready + 1], sleeper.task = sleeper.task, nil
  end
end

local function pack(...)
  return { n = select("#", ...), ... }
end

-- Repeats the coroutine's cqueues.poll in a controller of the client. The
-- host's controller would not do: it stands still during client:run.
local function poll(client, task, cqueues, ...)
  local own = waits_of(client)
  own.controller = own.controller or cqueues.new()
  own.controller:wrap(function(...)
    own.answers[task] = pack(cqueues.poll(...))
    client.ready[#client.ready + 1] = task
  end, ...)
end

-- Returns whether a suspended coroutine has itself in a local variable, as it
-- has after `local co = coroutine.running()`.
local function holds_itself(task)
  local level = 0
  while debug.getinfo(task, level, "l") do
    for i = 1, math.huge do
      local name, value = debug.getlocal(task, level, i)
      if not name then
        break
      elseif rawequal(value, task) and name:sub(1, 1) ~= "(" then
        return true
      end
    end
    level = level + 1
  end
  return false
end

--- Handles a yield of the program's own code in a coroutine of client:go.
---@param client raft.Client
---@param task thread
---@param first any the values that the coroutine has yielded
---@return boolean is_waiting false: it only lets the other coroutines run
function waits.on_yield(client, task, first, ...)
  local cqueues = package.loaded.cqueues
  if first ~= nil and cqueues and first == cqueues._POLL then
    poll(client, task, cqueues, ...)
    return true
  end
  -- A wait for a callback is a plain yield too. It differs only in that the
  -- coroutine has first passed itself to the callback.
  return (client.is_watched or package.loaded.luv ~= nil) and holds_itself(task)
end

-- Inside another controller, controller:step yields to it before it does its
-- work. A coroutine of our own absorbs that yield.
local function step(controller)
  local stepper = coroutine.create(function() assert(controller:step(0)) end)
  repeat
    assert(coroutine.resume(stepper))
  until coroutine.status(stepper) == "dead"
end

--- Makes the coroutines ready whose wait is over. In a closed client, every
--- client:sleep is over.
---@param client raft.Client
function waits.wake(client)
  local state = waits_of(client)
  local now = client.handle:is_closed() and math.huge or client.now()
  while state.sleepers[1] and state.sleepers[1].due <= now do
    waits.end_sleep(client, state.sleepers:take(now))
  end
  if state.controller then
    step(state.controller)
    if state.controller:empty() then
      state.controller:close()
      state.controller = nil
    end
  end
end

--- Returns the values with which a ready coroutine is to be resumed.
---@param client raft.Client
---@param task thread
---@return any ...
function waits.take_answer(client, task)
  local answers = waits_of(client).answers
  local answer = answers[task]
  if answer then
    answers[task] = nil
    return unpack(answer, 1, answer.n)
  end
end

--- Returns the time until waits.wake may have work.
---@param client raft.Client
---@return number? microseconds nil: no coroutine waits here
function waits.timeout(client)
  local state = client.waits
  if not state then
    return nil
  end
  while state.sleepers[1] and not state.sleepers[1].task do
    state.sleepers:take(math.huge)
  end
  local first = state.sleepers[1]
  local left = first and math.max(0, first.due - client.now())
  return state.controller and math.min(left or POLL_US, POLL_US) or left
end

return waits
