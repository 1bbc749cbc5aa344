-- SPDX-License-Identifier: MIT
--
-- rate.lua - raft.services.rate: at most 'count' permits in any 'period'.
--
-- A timer gives each permit back after the period. With a high count, the
-- permits of one slice of the period share a timer, which starts with the last
-- of them. So a name has few timers, whatever its count.

local service = require "raft.service"
local values = require "raft.service.values"

local Rate = service.new()

local SLICES = 64
local TIMER_BYTES = 400 -- of memory, besides the name
local FORM = '["permit", name, count, period]'
-- An earlier library lacks this kind, so it refuses a state that has slices.
local REFILL_SLICE = "rate.refill"

local function bytes_of(name, used)
  return math.min(used, SLICES + 1) * (TIMER_BYTES + 4 * #name)
end

service.account(Rate, "permits", function(self)
  local bytes = 0
  for name, used in pairs(self.permits) do
    bytes = bytes + bytes_of(name, used)
  end
  return bytes
end)

local function count_of(given)
  return service.whole(values.unquoted(given), "count")
end

local function add_used(self, name, change)
  local old = self.permits[name] or 0
  local new = old + change
  self.permits[name] = new > 0 and new or nil
  service.add_bytes(self, "permits", bytes_of(name, new) - bytes_of(name, old))
  return new
end

-- The key of a timer is a word, a space and the name.
local function refill(self, key, count)
  local name = key:sub(key:find(" ", 1, true) + 1)
  add_used(self, name, -count)
  self:wake("rate/" .. name)
end

local function add_to_slice(self, name, period)
  local slices, us = service.map(self, "slices"), service.duration(period)
  local start = self:time() - self:time() % (math.floor(us / SLICES) + 1)
  local key = tostring(start) .. "+" .. tostring(us) .. " " .. name
  self:after(period, REFILL_SLICE, key)
  slices[key] = (slices[key] or 0) + 1
end

function Rate:init()
  self.permits = service.compact()
  service.map(self, "slices")
end

-- Each count has a line of its own, so a waiter with a low count, such as 0,
-- does not hold up those that may go on.
function Rate.ready:permit(name, count, period, ...)
  local used = self.permits[service.text(name, "name")] or 0
  service.duration(period) -- refuses a mistake before the client waits
  if values.has_any(...) then
    self:refuse("invalid", "expected " .. FORM .. ", got more arguments")
  end
  count = count_of(count)
  return used < count, "rate/" .. name, count - used, tostring(count)
end

function Rate.command:permit(name, count, period)
  local used = self.permits[name] or 0
  count = count_of(count)
  service.check_room(self, "permits",
    bytes_of(name, used + 1) - bytes_of(name, used))
  if count > SLICES then
    add_to_slice(self, name, period)
  else
    self:after(period, "refill", tostring(self:token "permits") .. " " .. name)
  end
  return count - add_used(self, name, 1)
end

function Rate.timer:refill(key)
  refill(self, key, 1)
end

Rate.timer[REFILL_SLICE] = function(self, key)
  local slices = service.map(self, "slices")
  refill(self, key, slices[key])
  slices[key] = nil
end

return Rate
