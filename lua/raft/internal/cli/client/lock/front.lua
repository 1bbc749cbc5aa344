-- SPDX-License-Identifier: MIT
--
-- front.lua - the process of luaraft lock that its caller has started. It
-- passes signals to the holder, and ends as the holder does.

local core = require "raft.core"
local process_tree = require "raft.internal.cli.client.lock.process_tree"
local signals = require "raft.internal.cli.signals"
local signal_probe = require "raft.internal.cli.client.lock.signal_probe"

local posix = core.posix

local front = {}

local PAUSE_US = 100 * 1000 -- a signal or a message ends the pause early
local EXIT_US = 1000 -- the pause while a process exits

---@class raft.cli.lock.Front
---@field job raft.cli.lock.Job
---@field link raft.cli.lock.Link
---@field probe raft.cli.lock.SignalProbe?
---@field command integer? the command's pid, once it has started
---@field has_ended boolean? whether the holder has dealt with the command's end
---@field is_interrupted boolean? whether INT has arrived

local IS_STOP = { [posix.TSTP] = true, [posix.TTIN] = true,
  [posix.TTOU] = true }

---@param self raft.cli.lock.Front
local function read_messages(self)
  for word, number in self.link.receive, self.link do
    if word == "started" then
      self.command = number
    else
      self.has_ended = true
    end
  end
end

local function take_signals(arrived)
  for number in posix.take_signal do
    arrived[number] = true
  end
  return arrived
end

---@param self raft.cli.lock.Front
local function pass_signals(self)
  local arrived = take_signals {}
  local shared = self.probe and self.probe:take() or {}
  if next(shared) then
    take_signals(arrived) -- it may have arrived since the first look
  end
  read_messages(self)
  for number in pairs(arrived) do
    if not IS_STOP[number] then
      self.link:send(shared[number] and "shared" or "signal", number)
      self.is_interrupted = self.is_interrupted or number == posix.INT
    elseif self.command then
      self.link:send("resume", 0)
    else
      signals.raise(number)
      posix.handle(number, "catch")
    end
  end
end

-- Returns the holder's exit code, if it has ended. As process 1, this process
-- also gets orphans that are none of its business.
local function reap(holder)
  while true do
    local pid, code = posix.reap()
    if not pid or pid == 0 then
      return nil
    elseif pid == holder then
      return code
    end
  end
end

-- Process 1 of a container may not reap what this process leaves behind.
---@param idle raft.cli.lock.SignalProbe
local function end_probe(idle)
  local pid = idle:close()
  while pid do
    local reaped = posix.reap()
    if not reaped or reaped == pid then
      return
    end
    core.poll({}, {}, EXIT_US)
  end
end

--- Waits for the holder. If that dies, kills the command in its place.
---@param job raft.cli.lock.Job
---@param link raft.cli.lock.Link
---@param holder integer its pid
---@return integer exit_code
function front.run(job, link, holder)
  ---@type raft.cli.lock.Front
  local self = { job = job, link = link }
  -- A job that waits for the terminal has to stop as a whole, or the shell
  -- would not continue it with fg. The holder renews the lock meanwhile.
  if job.shared then
    self.probe = signal_probe.new(job.caught)
    signals.catch { posix.TSTP }
  else
    signals.catch { posix.TSTP, posix.TTIN, posix.TTOU }
  end
  local code
  repeat
    if link.is_closed then
      core.poll({}, {}, EXIT_US)
    else
      core.poll({ link.fd }, {}, PAUSE_US)
    end
    code = reap(holder)
    pass_signals(self)
  until code
  if self.probe then
    end_probe(self.probe)
  end
  if self.command and not self.has_ended then
    local left = process_tree.new(self.command, job.is_listed and job.is_alone)
    left.code = code -- the command is no child of ours, or is about to end
    left:kill "all"
  end
  -- A shell ends its script after Ctrl-C only if INT has ended the program.
  if self.is_interrupted and code == 128 + posix.INT then
    signals.raise(posix.INT)
  end
  return code --[[@as integer]]
end

return front
