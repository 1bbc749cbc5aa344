-- SPDX-License-Identifier: MIT
--
-- clock.lua - answers the system calls with which a supervised program reads
-- the wall clock or waits for it. The functions are like those of disk.lua.
--
-- The kernel would compare a deadline with the true clock. So while the clock
-- is wrong, the supervisor ends such waits itself.

local core = require "raft.core"
local threads = require "raft.internal.chaos.supervisor.threads"

local supervisor = core.supervisor

local clock = {}

local EPERM, EFAULT, ETIMEDOUT = 1, 14, 110
local CLOCK_REALTIME = 0
local LOOK_US = 5000 -- how late a waiting thread may notice a change
clock.LOOK_US = LOOK_US

local function now_us(self)
  return math.max(core.wall() + self.faults.wall, 0)
end

local function store(self, call, address, ...)
  local ok, reason = supervisor.write_words(call.thread, address, ...)
  if reason == EPERM then
    self:give_up("clock", self.HIDDEN)
    return nil
  end
  return ok and 0 or -EFAULT
end

function clock.clock_gettime(self, call)
  if self.faults.wall ~= 0 then
    local us = now_us(self)
    return store(self, call, call[2], math.floor(us / 1e6), us % 1e6 * 1000)
  end
end

function clock.gettimeofday(self, call)
  if self.faults.wall ~= 0 and call[1] ~= 0 then
    local us = now_us(self)
    if call[2] ~= 0 then
      store(self, call, call[2], 0) -- the obsolete time zone
    end
    return store(self, call, call[1], math.floor(us / 1e6), us % 1e6)
  end
end

function clock.time(self, call)
  if self.faults.wall ~= 0 then
    local seconds = math.floor(now_us(self) / 1e6)
    local result = call[1] == 0 and 0 or store(self, call, call[1], seconds)
    return result == 0 and seconds or result
  end
end

-- Returns the deadline at an address, or nil if the kernel can wait for it.
local function deadline_us(self, call, address)
  if address == 0 then
    return nil
  elseif self.faults.wall == 0 then
    self.waits[call.thread] = call
    return nil
  end
  local time = supervisor.read_words(call.thread, address, 2)
  return time and time[1] * 1e6 + time[2] / 1000 or nil
end

function clock.clock_nanosleep(self, call)
  local ends = call[1] == CLOCK_REALTIME and deadline_us(self, call, call[3])
  if not ends then
    return nil
  elseif ends <= now_us(self) then
    return 0
  end
  return self:later(call, math.min(ends - now_us(self), LOOK_US), function()
    return clock.clock_nanosleep(self, call)
  end)
end

-- A futex may wake without a cause; its user then looks and waits again.
function clock.futex(self, call)
  local ends = deadline_us(self, call, call[4])
  if not ends then
    return nil
  elseif ends <= now_us(self) then
    return -ETIMEDOUT
  end
  return self:later(call, math.min(ends - now_us(self), LOOK_US), function()
    return 0
  end)
end

function clock.restart_syscall(self, call)
  local wait = self.waits[call.thread]
  if wait and wait[1] == call[1] and wait[4] == call[4] then
    return clock.futex(self, call)
  end
end

--- Makes the threads that wait in the kernel for the true clock ask again.
---@param self Supervisor
function clock.recall_waits(self)
  for thread, wait in pairs(self.waits) do
    if threads.may_be_in_call(thread, wait.number) then
      supervisor.interrupt(thread)
    end
  end
end

return clock
