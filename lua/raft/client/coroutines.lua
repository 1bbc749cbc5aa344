-- SPDX-License-Identifier: MIT
--
-- coroutines.lua - resumes a client's own coroutines, as those of client:go.

local shield = require("raft.client.shield")
local waits = require("raft.client.waits")

local coroutines = {}

local gethook, pcall = shield.gethook, pcall

-- Handles the results of coroutine.resume. A coroutine of the client inherits
-- the host's hook, and continues at once if that hook preempts it.
local function on_resumed(client, task, ok, ...)
  if coroutine.status(task) == "dead" then
    client.tasks[task] = nil
  elseif gethook(task) and shield.is_preempted(task) then
    return on_resumed(client, task, coroutine.resume(task))
  elseif client.tasks[task] == "running" -- the user's code called yield
     and not waits.on_yield(client, task, ...) then
    client.ready[#client.ready + 1] = task
  end
  if not ok then
    error(debug.traceback(task, tostring((...))), 0)
  end
end

--- Runs a coroutine of client:go until it waits, yields or ends. An error in
-- it is raised here, with the traceback of the coroutine.
---@param client raft.Client
---@param task thread
function coroutines.resume(client, task, ...)
  client.tasks[task] = "running"
  if client.scheduler then
    client.scheduler:ring()
  end
  on_resumed(client, task, coroutine.resume(task, ...))
end

local function resume_with_answer(client, task)
  coroutines.resume(client, task, waits.take_answer(client, task))
end

--- Resumes the coroutines that are ready. An error in one propagates, and the
-- others stay ready.
---@param client raft.Client
function coroutines.resume_ready(client)
  local fn = client.waits and resume_with_answer or coroutines.resume
  local queue = client.ready
  local count = #queue
  client.ready, client.spare_queue = client.spare_queue or {}, false
  for i = 1, count do
    local ok, message = pcall(fn, client, queue[i])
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
