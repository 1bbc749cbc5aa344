-- SPDX-License-Identifier: MIT
--
-- signals.lua - how signals end a subcommand, and what it may finish first.

local core = require "raft.core"

local posix = core.posix

local signals = {}

--- The signals that ask a process to end.
signals.ENDING = { posix.INT, posix.TERM, posix.HUP }

local STEP = "50ms" -- how often a waiting client looks for signals
local LEAVE_US = 2 * 1000 * 1000 -- the longest delay of the end

--- Gives signals their default effect. The system would ignore them for process
-- 1, as in a container.
---@param numbers integer[]
function signals.restore(numbers)
  for _, number in ipairs(numbers) do
    posix.handle(number, posix.getpid() == 1 and "exit" or "default")
  end
end

--- Makes signals work as usual, however this process was started. The Lua
-- interpreter has done that for INT.
function signals.prepare()
  posix.handle(posix.CHLD, "default") -- if ignored, exit codes are discarded
  for _, number in ipairs { posix.TERM, posix.HUP } do
    if posix.getpid() == 1 and not posix.is_ignored(number) then
      signals.restore { number }
    end
  end
end

--- Catches those signals that are not ignored, as HUP is under nohup.
-- posix.take_signal then returns them.
---@param numbers integer[]
---@return integer[] caught
function signals.catch(numbers)
  local caught = {}
  for _, number in ipairs(numbers) do
    if not posix.is_ignored(number) then
      posix.handle(number, "catch")
      caught[#caught + 1] = number
    end
  end
  return caught
end

--- Lets a signal do what it would have done if it had not been caught. Process
-- 1 is immune to that, so this function may return.
---@param number integer
---@return integer exit_code what a shell reports for that signal
function signals.raise(number)
  posix.handle(number, "default")
  posix.kill(posix.getpid(), number)
  return 128 + number
end

--- Runs the client until a call has ended or a signal has arrived.
---@param client raft.Client
---@param call raft.Call
---@param take (fun(): integer?)? returns a signal; default: posix.take_signal
---@return integer? signal
function signals.await(client, call, take)
  take = take or posix.take_signal
  local signal = take()
  while not signal and not call:is_done() do
    client:step(STEP)
    signal = take()
  end
  return signal
end

--- Ends the wait of a command, and gives it a short time to leave its line. If
-- the call has ended after that, its results tell whether it was applied.
---@param client raft.Client
---@param call raft.Call of a command with the option wait
function signals.give_up(client, call)
  local ends = core.now() + LEAVE_US
  call.give_up()
  while not call:is_done() and core.now() < ends do
    client:step(STEP)
  end
end

return signals
