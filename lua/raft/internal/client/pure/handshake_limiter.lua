-- SPDX-License-Identifier: MIT
--
-- handshake_limiter.lua - limits the TLS handshakes of one pool of connections.
--
-- Many handshakes at once delay the responses on open connections. Those calls
-- then hang up, and shake hands too. So calls wait in order for an idle
-- connection, or for one of a few slots for a handshake.
--
-- Each lane has its own limiter. So a lease's renewal never waits behind a
-- crowd, and a short call never waits behind watches, which return no
-- connection.
--
-- The host may drop a call at any wait. So a slot expires, and each waiter also
-- wakes by itself.

---@class raft.pure.Limiter
---@field now fun(): number
---@field new_waiter fun(): any
---@field idle integer connections in the pool, unless they were closed
---@field kept_at number when a connection last returned to the pool
---@field slots number[] when each slot becomes free
---@field fastest_us number? the shortest handshake
---@field queue table<integer, any> the waiters' semaphores, 'first' to 'last'
---@field first integer
---@field last integer
local Limiter = {}
Limiter.__index = Limiter

local handshake_limiter = {}

-- A handshake with a distant member mostly waits for the network. So each
-- US_PER_SLOT of the shortest handshake adds a slot. Until that is known, the
-- member counts as distant.
local SLOTS_MIN, SLOTS_MAX, US_PER_SLOT = 4, 64, 4000
local DISTANT_US = 112 * 1000
local SLOT_US = 250 * 1000 -- the longest use of a slot, and the longest rest
local REST_FACTOR = 4
-- A waiter far back wakes seldom, so that a long queue costs little CPU time.
local WAKE_S, WAKE_S_PER_PLACE, WAKE_MAX_S = 0.05, 0.002, 1

local function free_slot(self)
  local count = SLOTS_MIN + (self.fastest_us or DISTANT_US) / US_PER_SLOT
  local now = self.now()
  for slot = 1, math.min(count, SLOTS_MAX) do
    if (self.slots[slot] or 0) <= now then
      return slot
    end
  end
end

local function has_room(self)
  return self.idle > 0 or free_slot(self) ~= nil
end

-- Wakes the first call that still waits, but none behind the waiter 'before'.
-- Returns whether there was one.
local function wake(self, before)
  while self.first <= self.last and self.queue[self.first] ~= before do
    local waiter = self.queue[self.first]
    self.queue[self.first], self.first = nil, self.first + 1
    if waiter:count() < 0 then
      waiter:post()
      return true
    end
  end
  return false
end

--- Waits until the caller may connect, which it must then do without yielding.
---@param ends number the time at which the wait fails
---@param is_over fun(): boolean? ends the wait early
---@return boolean may_connect
function Limiter:wait(ends, is_over)
  if has_room(self) and not wake(self) then
    return true
  end
  local waiter, place = self.new_waiter(), self.last + 1
  self.queue[place], self.last = waiter, place
  while true do
    local left_s = math.max(0.001, (ends - self.now()) / 1e6)
    local wake_s = WAKE_S + WAKE_S_PER_PLACE * math.max(0, place - self.first)
    local is_woken = waiter:wait(math.min(wake_s, WAKE_MAX_S, left_s))
    local has_failed = self.now() >= ends or is_over()
    if has_room(self) and (is_woken or not wake(self, waiter)) then
      wake(self) -- there may be room for more
      return not has_failed
    elseif has_failed then
      return false
    elseif is_woken then
      self.first = self.first - 1
      self.queue[self.first] = waiter
    end
  end
end

--- Calls connect(...), which has the results of Sockets:connect.
---@param connect function
---@return any connection, any detail, string? how
function Limiter:pass(connect, ...)
  local idle, began, slot = self.idle, self.now(), free_slot(self) or 1
  local free_at = self.slots[slot]
  -- Other calls run meanwhile only if the pool turns out to be empty.
  self.idle, self.slots[slot] = 0, began + SLOT_US
  local connection, detail, how = connect(...)
  if connection and not detail then
    self.idle, self.slots[slot] = math.max(0, idle - 1), free_at
    return connection, false
  end
  local took_us, rest_us = self.now() - began, 0
  if connection and how ~= "resumed" then
    self.fastest_us = math.min(self.fastest_us or took_us, took_us)
  end
  if self.kept_at > began then -- the pool serves calls, which need the CPU
    rest_us = math.min(REST_FACTOR * took_us, SLOT_US)
  end
  self.slots[slot] = self.now() + rest_us
  wake(self)
  return connection, detail, how
end

--- Notes that a connection has returned to the pool.
---@param pool_size integer
function Limiter:on_kept(pool_size)
  self.idle, self.kept_at = math.min(self.idle + 1, pool_size), self.now()
  wake(self)
end

---@param now fun(): number
---@param new_waiter fun(): any makes something like a semaphore of nginx
---@return raft.pure.Limiter
function handshake_limiter.new(now, new_waiter)
  return setmetatable({ now = now, new_waiter = new_waiter, idle = 0,
    kept_at = 0, slots = {}, queue = {}, first = 1, last = 0 }, Limiter)
end

return handshake_limiter
