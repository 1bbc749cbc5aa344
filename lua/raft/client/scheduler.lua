-- SPDX-License-Identifier: MIT
--
-- scheduler.lua - lets coroutines of another scheduler, such as cqueues, wait
-- for a client. That scheduler need only be able to wait for one descriptor.
--
-- One of the waiting coroutines, the driver, runs the client's loop and waits
-- for the gate, which is readable when the client is. Each of the others waits
-- for a bell of its own. So no two coroutines wait for one descriptor, and an
-- answer wakes only its caller.
--
-- Invariant: while coroutines wait, one of them drives or has been rung.

local calls = require("raft.client.calls")
local core = require("raft.core")
local waits = require("raft.client.waits")

--- Suspends the calling coroutine until 'fd' is readable ("r") or writable
-- ("w"), but at most for 'seconds'. Without 'fd' it only pauses; without
-- 'seconds' there is no limit.
---@alias raft.client.Poll fun(fd: integer?, events: string?, seconds: number?)

---@class raft.client.Waiter
---@field is_over boolean?
---@field check (fun(): boolean)? says after each step whether the wait is over
---@field due number? monotonic time, in microseconds

---@class raft.client.Scheduler
---@field client raft.Client
---@field poll raft.client.Poll
---@field gate raft.core.Bell?
---@field is_driven boolean the driver is waiting for the gate
---@field stepper thread? runs the callbacks, in a pcall
---@field is_rung boolean the gate has been rung since
---@field parked table<raft.client.Waiter, raft.core.Bell>
---@field checked table<raft.client.Waiter, true> the waiters with 'check'
---@field spare raft.core.Bell[]
local Scheduler = {}
Scheduler.__index = Scheduler

local scheduler = {}

-- How often a coroutine looks for itself if no descriptor is left for it.
local FALLBACK_US = 10 * 1000
local SPARE_MAX = 64

-- PUC Lua 5.1 cannot yield across pcall.
local protect = pcall
if _VERSION == "Lua 5.1" and not rawget(_G, "jit") then
  protect = function(fn, ...) return true, fn(...) end
end

local function reset(self)
  self.gate, self.is_driven, self.is_rung = nil, false, false
  self.parked, self.checked, self.spare = {}, {}, {}
  return self
end

--- Makes the driver run the client's loop again.
function Scheduler:ring()
  if self.is_driven and not self.is_rung and self.gate then
    self.is_rung = true
    self.gate:ring()
  end
end

local function wake(self, waiter)
  local bell = self.parked[waiter]
  if bell then
    self.parked[waiter] = nil
    bell:ring()
  end
end

local function sooner(a_us, b_us)
  return a_us and b_us and math.min(a_us, b_us) or a_us or b_us
end

local function await(self, bell, waiter, wait_us)
  wait_us = sooner(wait_us, waiter.due and math.max(0, waiter.due - core.now()))
  if bell then
    return protect(self.poll, bell:fd(), "r", wait_us and wait_us / 1e6)
  end
  return protect(self.poll, nil, nil, sooner(wait_us, FALLBACK_US) / 1e6)
end

local function step(self)
  calls.iterate(self.client, 0)
  for waiter in pairs(self.checked) do
    if waiter.check() then
      waiter.is_over = true
      wake(self, waiter)
    end
  end
end

local function drive(self, waiter)
  local client, handle = self.client, self.client.handle
  local wait_us = calls.has_work(client) and 0 or waits.timeout(client)
  if not handle:is_closed() then
    self.gate = self.gate or core.bell(client:fd())
    wait_us = sooner(wait_us, handle:wait())
  end
  self.is_driven = true
  local ok, message = await(self, self.gate, waiter, wait_us)
  if self.is_rung then
    self.gate:clear()
  end
  self.is_driven, self.is_rung = false, false
  return ok, message
end

local function park(self, waiter)
  local bell = table.remove(self.spare) or core.bell()
  self.parked[waiter] = bell
  local ok, message = await(self, bell, waiter)
  self.parked[waiter] = nil
  if bell and #self.spare < SPARE_MAX then
    bell:clear()
    self.spare[#self.spare + 1] = bell
  elseif bell then
    bell:close()
  end
  return ok, message
end

--- Closes the descriptors that no coroutine waits for.
function Scheduler:release()
  for _, bell in ipairs(self.spare) do
    bell:close()
  end
  self.spare = {}
  if self.gate and not self.is_driven then
    self.gate:close()
    self.gate = nil
  end
end

--- Returns whether the caller is a coroutine of the other scheduler.
---@return boolean
function Scheduler:can_wait()
  local thread, is_main = coroutine.running()
  return thread ~= nil and not is_main and not self.client.tasks[thread]
    and not (protect ~= pcall and self.stepper == thread)
end

--- Suspends the calling coroutine until its wait is over. The error of a
-- callback is raised in the coroutine that drives at that moment.
---@param waiter raft.client.Waiter
function Scheduler:wait(waiter)
  if self.gate and not self.gate:fd() then
    reset(self) -- in the child of a fork
  end
  local ok, message = true, nil
  self.checked[waiter] = waiter.check and true
  while ok and not waiter.is_over do
    if self.is_driven then
      ok, message = park(self, waiter)
    else
      local outer = self.stepper
      self.stepper = coroutine.running()
      ok, message = pcall(step, self)
      self.stepper = outer
      if ok and not (waiter.is_over or self.is_driven) then
        ok, message = drive(self, waiter)
      end
    end
    waiter.is_over = waiter.is_over or waiter.due and core.now() >= waiter.due
  end
  self.checked[waiter] = nil
  if not self.is_driven then
    wake(self, (next(self.parked)))
  end
  if self.client.handle:is_closed() then
    self:release()
  end
  if not ok then
    error(message, 0)
  end
end

--- Waits until a call has begun or ended, but at most for 'wait_us'.
---@param wait_us number
function Scheduler:step(wait_us)
  local client = self.client
  local count = client.count
  self:wait { due = core.now() + wait_us, check = function()
    return client.count ~= count or client.handle:is_closed()
  end }
end

--- Runs fn(client, argument) in a coroutine of the client, and waits for it.
---@param fn function
---@param argument any
function Scheduler:delegate(fn, argument)
  local waiter = {}
  calls.resume(self.client, coroutine.create(function()
    fn(self.client, argument)
    waiter.is_over = true
    wake(self, waiter)
  end))
  self:wait(waiter)
end

---@param client raft.Client
---@param poll raft.client.Poll
---@return raft.client.Scheduler
function scheduler.new(client, poll)
  return reset(setmetatable({ client = client, poll = poll }, Scheduler))
end

return scheduler
