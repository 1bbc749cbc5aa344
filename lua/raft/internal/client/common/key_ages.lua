-- SPDX-License-Identifier: MIT
--
-- key_ages.lua - remembers since when the command of an idempotency key may
-- have been applied. A later call with that key states this age, so that
-- members do not apply the command again after the key has expired.

local key_ages = {}

-- Two generations of this size bound the memory. The older one is dropped.
local GENERATION = 32768

local IS_UNSETTLED = { cancelled = true, key_expired = true, no_memory = true,
  timeout = true, unknown = true }
local IS_APPLIED = { apply_failed = true, result_lost = true }

---@class raft.client.KeyAge
---@field since number microseconds
---@field attempt integer of a command that waits, the latest that may have run
---@field ticket string? with which to repeat that attempt

---@class raft.client.KeyAges
---@field new table<string, raft.client.KeyAge>
---@field old table<string, raft.client.KeyAge>
---@field count integer of 'new'

---@class raft.client.KeyedRequest
---@field doubts raft.client.KeyAges
---@field name string
---@field attempt integer?
---@field doubt raft.client.KeyAge
---@field age integer? microseconds; nil: no earlier request is in doubt

---@type table<any, raft.client.KeyAges>
local by_process = setmetatable({}, { __mode = "k" })

local function remember(self, name, doubt)
  if self.new[name] or self.old[name] then
    return
  elseif self.count == GENERATION then
    self.old, self.new, self.count = self.new, {}, 0
  end
  self.new[name], self.count = doubt, self.count + 1
end

local function forget(self, name)
  if self.new[name] then
    self.count = self.count - 1
  end
  self.new[name], self.old[name] = nil, nil
end

--- Returns the attempt with which a command that waits goes on, and its ticket.
-- The keys of earlier attempts may have expired while it waited.
---@param process any
---@param name string
---@return integer attempt
---@return string? ticket
function key_ages.resume(process, name)
  local self = by_process[process]
  local doubt = self and (self.new[name] or self.old[name])
  if doubt and doubt.ticket then
    return doubt.attempt, doubt.ticket
  end
  return 1, nil
end

--- Notes a request before it is sent, since a host may never resume its caller.
---@param process any stands for the process and its clock
---@param name string the caller's key, and whatever tells its cluster
---@param now number microseconds
---@param attempt integer? its number, if the command waits
---@param ticket string? the one in that attempt
---@return raft.client.KeyedRequest
function key_ages.begin(process, name, now, attempt, ticket)
  local self = by_process[process] or { new = {}, old = {}, count = 0 }
  by_process[process] = self
  local doubt, age = self.new[name] or self.old[name], nil
  if doubt then
    age = math.max(1, math.ceil(now - doubt.since))
    if attempt and attempt > doubt.attempt then
      doubt.attempt, doubt.ticket = attempt, ticket
    end
  else
    doubt = { since = now, attempt = attempt or 1, ticket = ticket }
    remember(self, name, doubt)
  end
  return { doubts = self, name = name, attempt = attempt, doubt = doubt,
    age = age }
end

local function is_settled(request, ok, result, code, detail)
  if ok and request.attempt and type(result) == "table" and result.ticket then
    return request.attempt >= request.doubt.attempt
  elseif ok or IS_APPLIED[code] or detail and detail.refused then
    return true
  end
  return not request.age and not IS_UNSETTLED[code]
end

--- Takes the results of a request, and returns those for the caller. Programs
-- know "unknown" as a code after which a command may have been applied, so it
-- stands for the protocol's "key_expired".
---@param request raft.client.KeyedRequest
---@param ... any ok, result or message, code and detail
---@return any ok, any result, string? code, table? detail
function key_ages.finish(request, ...)
  if is_settled(request, ...) then
    forget(request.doubts, request.name)
    return ...
  end
  remember(request.doubts, request.name, request.doubt)
  local _, message, code = ...
  if code == "key_expired" then
    return nil, message, "unknown", { key_expired = true }
  end
  return ...
end

return key_ages
