-- SPDX-License-Identifier: MIT
--
-- loop.lua - the ways in which a program runs a client's event loop. Call these
-- functions through shield.call.

local calls = require("raft.internal.client.common.calls")
local shield = require("raft.internal.client.common.shield")
local waits = require("raft.internal.client.common.waits")

local loop = {}

--- Runs one iteration.
---@param client raft.Client
---@param wait_us number how long to wait for the network
function loop.step(client, wait_us)
  if wait_us > 0 and client.scheduler and client.scheduler:can_wait() then
    client.scheduler:step(wait_us)
  else
    calls.iterate(client, wait_us)
  end
end

--- Runs until the client has no more work.
---@param client raft.Client
---@return boolean have_ended whether all its coroutines have ended
function loop.run(client)
  local function is_idle()
    return not (client.count > 0 or #client.ready > 0 or waits.timeout(client))
  end
  while not is_idle() do
    if client.scheduler and client.scheduler:can_wait() then
      client.scheduler:wait { check = is_idle }
    else
      calls.iterate(client, calls.WAIT_MAX_US)
      shield.pause()
    end
  end
  for task in pairs(client.tasks) do
    if coroutine.status(task) ~= "dead" then
      return false
    end
  end
  return true
end

--- Waits until the time 'due', or until the client is closed.
---@param client raft.Client
---@param due number monotonic time, in microseconds
function loop.sleep(client, due)
  local task, tasks = coroutine.running(), client.tasks
  local is_task = task and tasks[task]
  if is_task then
    waits.sleep(client, task, due)
    if client.scheduler then
      client.scheduler:ring()
    end
  elseif client.scheduler and client.scheduler:can_wait() then
    return client.scheduler:delegate(loop.sleep, due)
  end
  repeat
    if is_task then
      tasks[task] = "waiting"
      coroutine.yield()
      tasks[task] = "running"
    else
      calls.iterate(client, math.max(0, due - client.now()))
      shield.pause()
    end
  until client.now() >= due or client.handle:is_closed()
end

--- Returns the time until the client has work that no descriptor announces.
---@param client raft.Client
---@return number? microseconds nil: no limit
function loop.idle_us(client)
  if calls.has_work(client) then
    return 0
  end
  local left_us = waits.timeout(client)
  local wait_us = not client.handle:is_closed() and client.handle:wait()
  return wait_us and math.min(wait_us, left_us or wait_us) or left_us
end

return loop
