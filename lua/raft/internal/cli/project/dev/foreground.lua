-- SPDX-License-Identifier: MIT
--
-- foreground.lua - runs a program that fails in the background, as rlwrap does.
--
-- The program gets a process group of its own, so the shell's bg continues only
-- this process. That continues the program once fg has returned the terminal.

local core = require "raft.core"
local input = require "raft.internal.support.input"
local signals = require "raft.internal.cli.signals"

local posix = core.posix

local foreground = {}

local STDIN = 0
local PAUSE_US = 50 * 1000
local NOT_FOUND = 127

-- Gives the terminal to another process group, if the first one has it.
---@param from integer
---@param to integer
---@return boolean is_passed
local function pass_terminal(from, to)
  if posix.tcgetpgrp(STDIN) ~= from then
    return false
  end
  posix.handle(posix.TTOU, "ignore") -- it would stop a caller in the background
  posix.tcsetpgrp(STDIN, to)
  posix.handle(posix.TTOU, "default")
  return true
end

---@param pid integer
---@return boolean
local function is_stopped(pid)
  local stat = input.read(("/proc/%d/stat"):format(pid)) or ""
  return stat:match "^.*%) (%a)" == "T"
end

---@param job integer the process group that the shell knows
---@param child integer
local function follow(job, child)
  if is_stopped(child) and pass_terminal(child, job) then
    posix.kill(-job, posix.TSTP)
  end
  if pass_terminal(job, child) then
    posix.kill(child, posix.CONT)
  end
  local signal = posix.take_signal()
  if is_stopped(child) and (signal or not posix.tcgetpgrp(STDIN)) then
    posix.kill(child, posix.KILL) -- it would need the terminal to end by itself
  elseif signal then
    posix.kill(child, signal)
  end
end

--- Runs a program, and waits for its end.
---@param words string[]
---@return integer? exit_code nil if no process could be made
function foreground.run(words)
  local parent, job = posix.getpid(), assert(posix.getpgid(0))
  local child = posix.fork()
  if not child then
    return nil
  elseif child == 0 then
    posix.end_with(parent)
    posix.setpgid(0, 0)
    pass_terminal(job, posix.getpid())
    posix.exec(words)
    posix.exit(NOT_FOUND)
  end
  posix.setpgid(child, child) -- either process may run first
  signals.catch(signals.ENDING)
  while true do
    follow(job, child)
    core.poll({}, {}, PAUSE_US)
    local pid, code = posix.reap()
    if pid == child then
      pass_terminal(child, job)
      return code --[[@as integer]]
    end
  end
end

return foreground
