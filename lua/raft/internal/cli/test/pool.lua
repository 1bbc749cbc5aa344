-- SPDX-License-Identifier: MIT
--
-- pool.lua - runs processes side by side, for luaraft test and luaraft sim. A
-- task is a coroutine that waits for one process at a time.

local core = require "raft.core"

local pool = {}

local POLL_US = 100000
local READS_MAX = 1000 -- pieces of a stream that are kept, of up to 64 KiB
local WIDTH_MAX = 240 -- each process takes four descriptors, of usually 1,024

---@class raft.cli.test.Child
---@field process any as from core.process_start
---@field keeps_all boolean? else the middle of a long output is dropped

---@class raft.cli.test.Task
---@field name string
---@field run fun(): true? returns true to end all other tasks

local function read(child, stream, pieces)
  for _ = 1, READS_MAX do
    local text = child.process:read(stream)
    if not text or text == "" then
      return
    elseif #pieces == READS_MAX and not child.keeps_all then
      table.remove(pieces, READS_MAX / 2)
    end
    table.insert(pieces, text)
  end
end

--- Starts a command without input.
---@param line raft.support.shell.Line
---@param keeps_all boolean?
---@return raft.cli.test.Child
function pool.start(line, keeps_all)
  return { keeps_all = keeps_all, process = assert(core.process_start {
    "/bin/sh", "-c", "exec < /dev/null; " .. line.text, has_pipes = true }) }
end

--- Waits until a command has ended. Only a task may call this.
---@param child raft.cli.test.Child
---@param signal string? what the command gets after Ctrl-C
---@return integer? exit_code
---@return string stdout
---@return string stderr
function pool.await(child, signal)
  local process, out, err, how, code = child.process, {}, {}, nil, nil
  while not how do
    if signal and core.sim_interrupted() then
      process:signal(signal)
      signal = nil
    end
    coroutine.yield(process)
    how, code = process:ended(1000)
    read(child, 1, out)
    read(child, 2, err)
  end
  process:close()
  if how ~= "exit" then
    table.insert(err, ("\nended by signal %d\n"):format(code))
  end
  return how == "exit" and code or nil, table.concat(out), table.concat(err)
end

-- Keeps the process that each task waits for in 'awaited'.
local function run_tasks(tasks, width, progress, awaited)
  local threads, began, is_over = {}, core.now(), false
  repeat
    local names, fds = {}, {}
    for at, task in ipairs(tasks) do
      local is_ready = awaited[at] or not threads[at]
      if is_ready and not is_over and #names < math.min(width, WIDTH_MAX) then
        threads[at] = threads[at] or coroutine.wrap(task.run)
        local process = threads[at]()
        is_over = process == true
        awaited[at] = not is_over and process or nil
        if awaited[at] then
          table.insert(names, task.name)
          table.insert(fds, process:fd(1))
          table.insert(fds, process:fd(2))
        end
      end
    end
    is_over = is_over or not names[1]
    if not is_over then
      progress(("%s, %.0f s"):format(names[1], (core.now() - began) / 1e6))
      core.poll(fds, {}, POLL_US)
    end
  until is_over
end

--- Starts the tasks in their order, and waits for all, or until one ends the
--- others or raises an error. No process of a task is left running.
---@param tasks raft.cli.test.Task[]
---@param width number how many may run at once
---@param progress fun(text: string?)
function pool.run(tasks, width, progress)
  local awaited = {}
  local ok, problem = pcall(run_tasks, tasks, width, progress, awaited)
  for _, process in pairs(awaited) do
    process:close()
  end
  if not ok then
    error(problem, 0)
  end
  progress(nil)
end

return pool
