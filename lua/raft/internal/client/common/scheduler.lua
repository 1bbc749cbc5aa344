-- SPDX-License-Identifier: MIT
--
-- scheduler.lua - lets coroutines of another scheduler, such as cqueues, wait
-- for a client. That scheduler need only be able to wait for one descriptor.
--
-- One of the waiting coroutines, the driver, runs the client's loop and waits
-- for the wakeup fd, which is readable when the client is. Each of the others
-- waits for a wakeup fd of its own. So no two coroutines wait for one
-- descriptor, and an answer wakes only its caller.
--
-- Rule: no waiter relies on another, since the host may drop any. Each wakes by
--       itself at times, and replaces a driver that has left work undone.

local calls = require("raft.internal.client.common.calls")
local core = require("raft.core")
local coroutines = require("raft.internal.client.common.coroutines")
local loop = require("raft.internal.client.common.loop")
local shield = require("raft.internal.client.common.shield")

--- Suspends the calling coroutine until 'fd' is readable ("r") or writable
-- ("w"), but at most for 'seconds'. Without 'fd' it only pauses; without
-- 'seconds' there is no limit.
---@alias raft.client.Poll fun(fd: integer?, events: string?, seconds: number?)

---@class raft.client.Waiter
---@field is_over boolean?
---@field since number? when it was first parked
---@field check (fun(): boolean)? says after each step whether the wait is over
---@field due number? monotonic time, in microseconds

---@class raft.client.Scheduler
---@field client raft.Client
---@field poll raft.client.Poll
---@field wakeup raft.core.WakeupFd?
---@field driver raft.client.Waiter? is waiting for the wakeup fd
---@field driven_at number when the driver began to wait
---@field last_turn number the latest time at which a long waiter will look
---@field stepper thread? runs the callbacks, in a pcall
---@field is_rung boolean the wakeup fd has been rung since
---@field parked table<raft.client.Waiter, raft.core.WakeupFd>
---@field checked table<raft.client.Waiter, true> the waiters with 'check'
---@field spare raft.core.WakeupFd[]
local Scheduler = {}
Scheduler.__index = Scheduler

local scheduler = {}

-- How often a coroutine looks for itself if no descriptor is left for it.
local FALLBACK_US = 10 * 1000
local SPARE_MAX = 64
-- The bounds of the time after which a parked waiter checks the driver.
local LOOK_MIN_US, LOOK_MAX_US = 20 * 1000, 250 * 1000
-- Many long waiters take turns at this interval, each within the maximum.
local TURN_US, TURN_MAX_US = 10 * 1000, 30 * 1000 * 1000
local WEAK_KEYS = { __mode = "k" }

local protect = shield.protect

local function reset(self)
  self.wakeup, self.driver, self.is_rung, self.spare = nil, nil, false, {}
  self.parked = setmetatable({}, WEAK_KEYS)
  self.checked = setmetatable({}, WEAK_KEYS)
  return self
end

--- Makes the driver run the client's loop again.
function Scheduler:ring()
  if self.driver and not self.is_rung and self.wakeup then
    self.is_rung = true
    self.wakeup:signal()
  end
end

local function wake(self, waiter)
  local wakeup = self.parked[waiter]
  if wakeup then
    self.parked[waiter] = nil
    wakeup:signal()
  end
end

local function sooner(a_us, b_us)
  return a_us and b_us and math.min(a_us, b_us) or a_us or b_us
end

local function await(self, wakeup, waiter, wait_us)
  wait_us = sooner(wait_us, waiter.due and math.max(0, waiter.due - core.now()))
  if wakeup then
    return protect(shield.outside, self.poll, wakeup:fd(), "r",
      wait_us and wait_us / 1e6)
  end
  return protect(shield.outside, self.poll, nil, nil,
    sooner(wait_us, FALLBACK_US) / 1e6)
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
  local client = self.client
  if not (self.wakeup or client.handle:is_closed()) then
    self.wakeup = core.wakeup_fd(client:fd())
  end
  local wakeup = self.wakeup
  self.driver, self.driven_at = waiter, core.now()
  local ok, message = await(self, wakeup, waiter, loop.idle_us(client))
  if self.driver == waiter then
    if self.is_rung then
      wakeup:clear()
    end
    self.driver, self.is_rung = nil, false
  elseif wakeup then
    wakeup:close()
  end
  return ok, message
end

-- The old driver may only be slow. So it is rung, and keeps its wakeup fd.
local function depose_if_late(self)
  if self.driver and core.now() - self.driven_at >= LOOK_MIN_US
     and (not self.wakeup or loop.idle_us(self.client) == 0
          or core.poll({ self.wakeup:fd() }, {}, 0) ~= 0) then
    self:ring()
    self.wakeup, self.driver, self.is_rung = nil, nil, false
  end
end

-- A waiter looks before the client's next deadline, in case its answer lies
-- unread. Long waiters look less often, or each deadline would wake them all.
local function look_us(self, waiter)
  local now = core.now()
  waiter.since = waiter.since or now
  local slack_us = (now - waiter.since) / 8
  if slack_us > LOOK_MAX_US then
    local us = math.min(slack_us, TURN_MAX_US,
      math.max(LOOK_MAX_US, self.last_turn + TURN_US - now))
    self.last_turn = math.max(self.last_turn, now + us)
    -- Waking in groups costs the host less.
    return math.max(LOOK_MAX_US, us - (now + us) % LOOK_MAX_US)
  end
  return math.min(LOOK_MAX_US, math.max(LOOK_MIN_US, slack_us,
    (loop.idle_us(self.client) or math.huge) - LOOK_MIN_US))
end

local function park(self, waiter)
  local wakeup = table.remove(self.spare) or core.wakeup_fd()
  self.parked[waiter] = wakeup
  local ok, message = await(self, wakeup, waiter, look_us(self, waiter))
  self.parked[waiter] = nil
  if not waiter.is_over then
    depose_if_late(self)
  end
  if wakeup and #self.spare < SPARE_MAX then
    wakeup:clear()
    self.spare[#self.spare + 1] = wakeup
  elseif wakeup then
    wakeup:close()
  end
  return ok, message
end

--- Closes the descriptors that no coroutine waits for.
function Scheduler:release()
  for _, wakeup in ipairs(self.spare) do
    wakeup:close()
  end
  self.spare = {}
  if self.wakeup and not self.driver then
    self.wakeup:close()
    self.wakeup = nil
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
  if self.wakeup and not self.wakeup:fd() then
    reset(self) -- in the child of a fork
  end
  local ok, message = true, nil
  self.checked[waiter] = waiter.check and true
  while ok and not waiter.is_over do
    if self.driver then
      ok, message = park(self, waiter)
    else
      local outer = self.stepper
      self.stepper = coroutine.running()
      ok, message = pcall(step, self)
      self.stepper = outer
      if ok and not (waiter.is_over or self.driver) then
        ok, message = drive(self, waiter)
      end
    end
    waiter.is_over = waiter.is_over or waiter.due and core.now() >= waiter.due
  end
  self.checked[waiter] = nil
  if not self.driver then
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
  coroutines.start(self.client, nil, shield.create(function()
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
  return reset(setmetatable({ client = client, poll = poll, last_turn = 0 },
    Scheduler))
end

return scheduler
