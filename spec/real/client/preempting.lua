-- SPDX-License-Identifier: MIT
--
-- preempting.lua - a host that preempts, freezes and drops its coroutines.
--
-- It wakes a coroutine only for its descriptor or its time, since any other
-- wakeup would hide a lost one.

local core = require "raft.core"
local preempt = require("raft.probe").preempt_every or function() end

local Host = {}
Host.__index = Host

local PATIENCE_US = 30 * 1e6

--- The option poll. A socket on the loopback is writable at once.
function Host.poll(fd, events, seconds)
  coroutine.yield(events == "w" and 0 or core.now() + (seconds or 1e9) * 1e6,
    fd)
end

--- Adds a caller. pace() gives the instructions of each slice. The caller is
-- frozen while its field 'slices', which counts down, is 0.
function Host:spawn(fn, pace, slices)
  local caller = { thread = coroutine.create(fn), due = 0, pace = pace,
    slices = slices or math.huge }
  table.insert(self.callers, caller)
  return caller
end

--- Forgets a caller without notice.
function Host:drop(caller)
  for i, other in ipairs(self.callers) do
    if other == caller then
      table.remove(self.callers, i)
    end
  end
end

local function resume(self, caller)
  preempt(caller.thread, caller.pace and caller.pace() or 0)
  local ok, due, fd = coroutine.resume(caller.thread)
  preempt(caller.thread, 0)
  if not ok then
    error(debug.traceback(caller.thread, tostring(due)), 0)
  end
  for _, other in ipairs(self.callers) do
    if fd and other ~= caller and other.fd == fd then
      error "two coroutines wait for one descriptor"
    end
  end
  caller.due, caller.fd, caller.slices = due or 0, fd, caller.slices - 1
  if coroutine.status(caller.thread) == "dead" then
    caller.has_ended, caller.slices = true, 0
    self:drop(caller)
  end
end

--- Runs all callers until this one has ended or is frozen, and returns it.
function Host:run(awaited)
  local ends = core.now() + PATIENCE_US
  while awaited.slices > 0 do
    local fds, due, now = {}, ends, core.now()
    if now > ends then
      error(debug.traceback(awaited.thread, "a caller hangs"), 0)
    end
    for _, caller in ipairs(self.callers) do
      if caller.slices > 0 then
        if caller.due <= now
           or caller.fd and core.poll({ caller.fd }, {}, 0) > 0 then
          resume(self, caller)
          due = 0
        end
        fds[#fds + 1], due = caller.fd, math.min(due, caller.due)
      end
    end
    if due > now then
      core.poll(fds, {}, math.ceil(due - now))
    end
  end
  return awaited
end

function Host.new()
  return setmetatable({ callers = {} }, Host)
end

return Host
