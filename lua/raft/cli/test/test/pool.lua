-- SPDX-License-Identifier: MIT
--
-- pool.lua - runs tasks side by side. A task is a coroutine that waits for one
-- process at a time.

local core = require "raft.core"

local pool = {}

local POLL_US = 100000
local WIDTH_MAX = 32 -- each process takes four descriptors
local READS_MAX = 1000 -- pieces of a stream that are kept, of up to 64 KiB

local function read(process, stream, pieces)
  for _ = 1, READS_MAX do
    local text = process:read(stream)
    if not text or text == "" then
      return
    elseif #pieces == READS_MAX then
      table.remove(pieces, READS_MAX / 2)
    end
    table.insert(pieces, text)
  end
end

--- Runs a command without input. Only a task may call this.
---@param line raft.support.shell.Line
---@param signal string? what the command gets after Ctrl-C
---@return integer? exit_code
---@return string stdout
---@return string stderr
function pool.execute(line, signal)
  local process = assert(core.process_start { "/bin/sh", "-c",
    "exec < /dev/null; " .. line.text, has_pipes = true })
  local out, err, how, code = {}, {}, nil, nil
  while not how do
    if signal and core.sim_interrupted() then
      process:signal(signal)
      signal = nil
    end
    coroutine.yield(process)
    how, code = process:ended(1000)
    read(process, 1, out)
    read(process, 2, err)
  end
  process:close()
  if how ~= "exit" then
    table.insert(err, ("\nended by signal %d\n"):format(code))
  end
  return how == "exit" and code or nil, table.concat(out), table.concat(err)
end

--- Starts the tasks in their order, and waits for all.
---@param tasks { name: string, run: fun() }[]
---@param width number how many may run at once
---@param progress fun(text: string?)
function pool.run(tasks, width, progress)
  local threads, is_done, began = {}, {}, core.now()
  repeat
    local names, fds = {}, {}
    for at, task in ipairs(tasks) do
      if not is_done[at] and #names < math.min(width, WIDTH_MAX) then
        threads[at] = threads[at] or coroutine.wrap(task.run)
        local process = threads[at]()
        is_done[at] = not process
        if process then
          table.insert(names, task.name)
          table.insert(fds, process:fd(1))
          table.insert(fds, process:fd(2))
        end
      end
    end
    if names[1] then
      progress(("%s, %.0f s"):format(names[1], (core.now() - began) / 1e6))
      core.poll(fds, {}, POLL_US)
    end
  until not names[1]
  progress(nil)
end

return pool
