-- SPDX-License-Identifier: MIT
--
-- signal_probe.lua - tells which signals were sent to this process's whole
-- group.
--
-- Ctrl-C and "kill %1" reach a command that shares luaraft's process group. If
-- luaraft passed them on, the second signal would interrupt the cleanup after
-- the first. A signal does not say whether it was sent to a group. So an idle
-- process in the group blocks these signals, and /proc shows them as pending.
-- It runs cat, because pkill would take a mere fork for luaraft. Without cat,
-- no signal counts as sent to the group. relay.lua has a second probe.

local process_tree = require "raft.internal.cli.client.lock.process_tree"
local posix = require("raft.core").posix

---@class raft.cli.lock.SignalProbe
---@field numbers integer[] the signals that it notices
---@field is_apart boolean? it has a process group of its own
---@field pid integer? nil: it does not run
---@field input integer? cat ends when this descriptor is closed
local SignalProbe = {}
SignalProbe.__index = SignalProbe

local signal_probe = {}

---@param self raft.cli.lock.SignalProbe
local function start(self)
  local ours, theirs = posix.socketpair()
  if not ours then
    return
  end
  local parent = posix.getpid()
  self.input, self.pid = ours, posix.fork()
  if self.pid == 0 then
    posix.end_with(parent)
    if self.is_apart then
      posix.setpgid(0, 0)
    end
    for _, number in ipairs(self.numbers) do
      posix.block(number)
    end
    for fd = 0, 2 do
      posix.dup2(theirs, fd)
    end
    posix.exec { "cat" }
    posix.exit(127)
  end
  posix.close(theirs)
end

---@param numbers integer[] signals
---@param is_apart boolean?
---@return raft.cli.lock.SignalProbe
function signal_probe.new(numbers, is_apart)
  local self = setmetatable({ numbers = numbers, is_apart = is_apart },
    SignalProbe)
  start(self)
  return self
end

-- The pid of a probe that has ended may belong to another process by now.
---@param self raft.cli.lock.SignalProbe
---@return integer?
local function living_pid(self)
  return self.pid and posix.recv(self.input) and self.pid
end

--- Ends the process.
---@return integer? pid for the caller to reap
function SignalProbe:close()
  local pid = living_pid(self)
  if pid then
    posix.kill(pid, posix.KILL)
  end
  if self.input then
    posix.close(self.input)
  end
  self.pid, self.input = nil, nil
  return pid
end

--- Returns the signals that the group has received since the last call.
---@return table<integer, boolean>
function SignalProbe:take()
  local status = living_pid(self) and process_tree.read(self.pid, "status")
    or ""
  local mask = tonumber(status:match "\nShdPnd:%s*%x-(%x%x%x%x%x%x%x%x)\n"
    or "0", 16)
  local seen = {}
  for _, number in ipairs(self.numbers) do
    if math.floor(mask / 2 ^ (number - 1)) % 2 == 1 then
      seen[number] = true
    end
  end
  if next(seen) then -- only a new process has nothing pending
    self:close()
    start(self)
  end
  return seen
end

return signal_probe
