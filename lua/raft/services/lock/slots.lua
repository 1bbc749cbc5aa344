-- SPDX-License-Identifier: MIT
--
-- slots.lua - the holders of a lock that several clients share: a semaphore.
--
-- Each holder has a slot, with a token and a timer of its own. Its count is a
-- promise: while it holds, there are no more holders than that. So the smallest
-- count decides, and callers need not agree.
--
-- While a lock has slots, its record in self.locks is { holders = N }. A
-- user's handler may erase that record to break the lock. Its slots then count
-- for nothing, until they expire or the lock is shared again.

local service = require "raft.service"
local sizes = require "raft.services.lock.sizes"
local standard = require "raft.services.standard"
local values = require "raft.service.values"

local slots = { TIMER = "lock.slot" }

local SLOT_BYTES = 560 -- of memory with its timer, besides name and owner
local DIGITS = #values.sortable(0)

---@class raft.services.Slot
---@field owner any
---@field token integer
---@field count integer

-- The slots by name and token.
local function slots_of(self)
  return service.map(self, "lock.slots")
end

-- How many slots have a count, by name and count.
local function counts_of(self)
  return service.map(self, "lock.counts")
end

-- No such prefix begins with another one.
local function prefix_of(name)
  return #name .. " " .. name
end

local function name_in(key)
  return key:sub(key:find(" ", 1, true) + 1, -DIGITS - 1)
end

local function bytes_of(name, owner)
  return SLOT_BYTES + 6 * #name + service.size(owner)
end

local function add_holders(self, name, count, change)
  local counts, key = counts_of(self), prefix_of(name) .. values.sortable(count)
  local alike = (counts[key] or 0) + change
  local lock = self.locks[name] or { holders = 0 }
  counts[key] = alike > 0 and alike or nil
  if lock.holders then
    lock.holders = lock.holders + change
    self.locks[name] = lock.holders > 0 and lock or nil
  end
  self:wake("lock/" .. name)
end

---@param self raft.Service
function slots.init(self)
  slots_of(self)
  counts_of(self)
end

---@param self raft.Service
---@return integer
function slots.count_bytes(self)
  local bytes = 0
  for key, slot in pairs(slots_of(self)) do
    bytes = bytes + bytes_of(name_in(key), slot.owner)
  end
  return bytes
end

--- Returns whether a lock has room for one more holder with this count.
---@param self raft.Service
---@param name string
---@param count number
---@return boolean
function slots.has_room(self, name, count)
  local lock = self.locks[name]
  if not lock then
    return true
  elseif not lock.holders then
    return false
  end
  local least = assert(values.first(counts_of(self), prefix_of(name)))
  return lock.holders < count and lock.holders < tonumber(least:sub(-DIGITS))
end

-- Removes what is left of a lock whose record a user's handler has erased.
local function remove_broken(self, name)
  sizes.free(self, name)
  self:cancel("unlock", name)
  local key = values.first(slots_of(self), prefix_of(name))
  while key do
    self:cancel(slots.TIMER, key)
    slots.remove(self, key)
    key = values.first(slots_of(self), prefix_of(name))
  end
end

--- Adds a holder.
---@param self raft.Service
---@param name string
---@param owner any
---@param ttl string|number
---@param count integer
---@return integer token
function slots.add(self, name, owner, ttl, count)
  local bytes = bytes_of(name, owner)
  service.check_room(self, "locks", bytes)
  if not self.locks[name] then
    remove_broken(self, name)
  end
  standard.check_timer(self, slots.TIMER)
  local token = self:token()
  local key = prefix_of(name) .. values.sortable(token)
  self:after(ttl, slots.TIMER, key)
  service.add_bytes(self, "locks", bytes)
  slots_of(self)[key] = { owner = owner, token = token, count = count }
  add_holders(self, name, count, 1)
  return token
end

--- Returns the slot that a token holds.
---@param self raft.Service
---@param name string
---@param token any
---@return string? key of the slot and its timer; also the topic of its end
---@return raft.services.Slot?
function slots.find(self, name, token)
  if type(token) == "number" and token % 1 == 0 then
    local key = prefix_of(name) .. values.sortable(math.floor(token))
    local slot = slots_of(self)[key]
    if slot and slot.token == token then
      return key, slot
    end
  end
end

--- Returns the next slot of a lock, in the order of their tokens.
---@param self raft.Service
---@param name string
---@param after integer? a token; nil: returns the oldest
---@return raft.services.Slot?
function slots.next(self, name, after)
  local _, slot = values.first(slots_of(self), prefix_of(name),
    after and values.sortable(after))
  return slot
end

--- Removes a holder whose timer has run or is cancelled.
---@param self raft.Service
---@param key string
function slots.remove(self, key)
  local name, slot = name_in(key), slots_of(self)[key]
  slots_of(self)[key] = nil
  service.add_bytes(self, "locks", -bytes_of(name, slot.owner))
  add_holders(self, name, slot.count, -1)
  self:wake(key)
end

--- The invariant of semaphores.
---@param self raft.Service
---@return boolean
---@return string? message
function slots.check(self)
  local held = {}
  for key in pairs(slots_of(self)) do
    held[name_in(key)] = (held[name_in(key)] or 0) + 1
  end
  for key, slot in pairs(slots_of(self)) do
    local name = name_in(key)
    local holders = (self.locks[name] or {}).holders
    if holders and (held[name] > slot.count or held[name] ~= holders) then
      return false, name .. " has " .. held[name] .. " holders"
    end
  end
  return true
end

return slots
