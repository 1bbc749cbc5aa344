-- SPDX-License-Identifier: MIT
--
-- coroutines.lua - starts, resumes and ends a client's own coroutines: those of
-- client:go, and those of calls such as watches and mirrors.

local shield = require("raft.internal.client.common.shield")
local waits = require("raft.internal.client.common.waits")

local coroutines = {}

local gethook = shield.gethook

local function on_ended(client, task, ok, problem)
  local on_error = client.error_handlers[task]
  client.tasks[task], client.error_handlers[task] = nil, nil
  if on_error and not ok then
    on_error(problem)
  end
end

-- Handles the results of coroutine.resume. A coroutine of the client continues
-- at once if a hook preempts it.
local function on_resumed(client, task, ok, ...)
  if coroutine.status(task) == "dead" then
    on_ended(client, task, ok, ...)
  elseif gethook(task) and shield.is_preempted(task) then
    return on_resumed(client, task, client.resume(task))
  elseif client.tasks[task] == "running" -- the user's code called yield
     and not waits.on_yield(client, task, ...) then
    client.ready[#client.ready + 1] = task
  end
  if not ok then
    error(debug.traceback(task, tostring((...))), 0)
  end
end

-- Runs a coroutine until it waits, yields or ends. An error in it is raised
-- here, with the traceback of the coroutine.
---@param client raft.Client
---@param task thread
local function resume(client, task, ...)
  client.tasks[task] = "running"
  if client.scheduler then
    client.scheduler:ring()
  end
  on_resumed(client, task, client.resume(task, ...))
end

--- Makes a new coroutine one of the client's, and runs it until it first waits.
---@param client raft.Client
---@param on_error fun(problem: any)? is called before its error is raised
---@param task thread made by shield.create or shield.create_detached
---@param ... any the arguments of its function
---@return thread
function coroutines.start(client, on_error, task, ...)
  client.error_handlers[task] = on_error
  shield.call(resume, client, task, ...)
  return task
end

local function resume_with_answer(client, task)
  resume(client, task, waits.take_answer(client, task))
end

--- Resumes the coroutines that are ready. An error in one propagates, and the
-- others stay ready.
---@param client raft.Client
function coroutines.resume_ready(client)
  local fn = client.waits and resume_with_answer or resume
  local queue = client.ready
  local count = #queue
  client.ready, client.spare_queue = client.spare_queue or {}, false
  for i = 1, count do
    local ok, message = client.pcall(fn, client, queue[i])
    if not ok then
      for j = i + 1, count do
        table.insert(client.ready, queue[j])
      end
      error(message, 0)
    end
    queue[i] = nil
  end
  client.spare_queue = queue
end

return coroutines
