-- SPDX-License-Identifier: MIT
--
-- periods.lua - gives each period of a name to the first client that claims it.
--
-- Periods are counted from 1970 by the time of entries, and begin half a minute
-- early. Cron fires at whole minutes, and so as far from a boundary as it can.
--
-- The latest claim of a name is kept. A timer in steady time removes it, so a
-- leader whose clock was years ahead does not block the name for years.

local service = require "raft.service"
local values = require "raft.service.values"

local periods = { TIMER = "lock.period" }

local EARLY_US = 30 * 1000 * 1000
local EVERY_MIN_US = 1000
local CLAIM_BYTES = 400 -- of memory with its timer, besides name, owner and id

---@class raft.services.Claim
---@field owner any
---@field id string?
---@field time integer of the claim
---@field period integer the round time at which its period would begin
---@field before raft.services.Claim? counts again if this one is given back

--- Returns the latest claims, by name.
---@param self raft.Service
---@return table<string, raft.services.Claim>
function periods.claims(self)
  return service.map(self, "lock.claims")
end

local function bytes_of(name, claim)
  if not claim then
    return 0
  end
  return CLAIM_BYTES + 3 * #name + service.size(claim.owner) + #(claim.id or "")
    + bytes_of("", claim.before)
end

---@param self raft.Service
---@return integer
function periods.count_bytes(self)
  local bytes = 0
  for name, claim in pairs(periods.claims(self)) do
    bytes = bytes + bytes_of(name, claim)
  end
  return bytes
end

local function answer_of(claim, is_yours)
  return { is_yours = is_yours, owner = claim.owner, time = claim.time,
    period = claim.period }
end

--- The command claim_period.
---@param self raft.Service
---@param name string
---@param owner any
---@param every string|number
---@param id string? a caller that repeats its id gets its own claim again
---@return table
function periods.claim(self, name, owner, every, id)
  local claims, now = periods.claims(self), self:time()
  local old, us = claims[service.text(name, "name")], service.duration(every)
  values.check_answer(service.size(owner), "owner")
  if us < EVERY_MIN_US then
    self:refuse("invalid", "expected a period of at least 1ms")
  elseif id ~= nil then
    service.text(id, "id")
  end
  local early = math.min(EARLY_US, math.floor(us / 2))
  local begin = now - (now + early) % us
  if old and id and old.id == id then
    return answer_of(old, true)
  elseif old and old.time >= begin then
    return answer_of(old, false)
  end
  local new = { owner = owner, id = id, time = now, period = begin + early }
  if old and id then
    -- It has no id, since giving it back too would erase those before it.
    new.before = { owner = old.owner, time = old.time, period = old.period }
  end
  local bytes = bytes_of(name, new) - bytes_of(name, old)
  service.check_room(self, "locks", bytes)
  -- The extra half allows for a leader whose clock is behind this one's. The
  -- old claim may have had a longer period, which must not be won again.
  local kept_us = math.max(begin + us - now + math.floor(us / 2),
    service.time_left(self, periods.TIMER, name) or 0)
  self:after(tostring(kept_us) .. "us", periods.TIMER, name)
  service.add_bytes(self, "locks", bytes)
  claims[name] = new
  return answer_of(new, true)
end

--- The command forget_period, and the handler of the timer.
---@param self raft.Service
---@param name string
---@param id string? gives back only the claim with this id; nil: forgets all
---@return boolean had_claim
function periods.forget(self, name, id)
  local claims = periods.claims(self)
  local old = claims[service.text(name, "name")]
  if not old or id ~= nil and id ~= old.id then
    return false
  end
  local before = id and old.before
  if not before then
    self:cancel(periods.TIMER, name)
  end
  service.add_bytes(self, "locks", bytes_of(name, before) - bytes_of(name, old))
  claims[name] = before
  return true
end

return periods
