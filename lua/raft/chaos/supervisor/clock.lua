-- SPDX-License-Identifier: MIT
--
-- clock.lua - answers the system calls with which a supervised program reads
-- the wall clock or waits for it. The functions are like those of disk.lua.
--
-- The kernel would compare a deadline with the true clock. So while the clock
-- is wrong, the supervisor ends such waits itself.

local core = require "raft.core"
local input = require "raft.support.input"

local supervisor = core.supervisor

local clock = {}

local EPERM, EFAULT, ETIMEDOUT = 1, 14, 110
local CLOCK_REALTIME = 0
local LOOK_US = 5000 -- how late a waiting thread may notice a change

local function now_us(self)
  return math.max(core.wall() + self.faults.wall, 0)
end

local function store(self, call, address, ...)
  local ok, reason = supervisor.write_words(call.thread, address, ...)
  if reason == EPERM then
    self:give_up("clock", "a process that this user may not inspect")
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
  local time = self.faults.wall ~= 0 and address ~= 0
    and supervisor.read_words(call.thread, address, 2)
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

local function tracer_of(thread)
  local text = input.read(("/proc/%s/status"):format(thread)) or ""
  return text:match "\nTracerPid:%s*(%d+)", text:match "\nPid:%s*(%d+)"
end

function clock.execve(self, call)
  if not supervisor.trace(call.thread) then
    -- After an exec that failed, the thread is still traced.
    local tracer, _, own = tracer_of(call.thread), tracer_of "self"
    if tracer and tracer ~= own then
      self:give_up("clock", "a process that may not be traced")
    end
  end
end

clock.execveat = clock.execve

return clock
