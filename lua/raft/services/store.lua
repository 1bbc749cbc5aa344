-- SPDX-License-Identifier: MIT
--
-- store.lua - raft.services.store: keys with revisions, expiry and events.
--
-- Each change is an event { key, value, revision } of the topic "changes". Keys
-- expire by the wall clock, so they are no leases.

local null = require("raft").null
local service = require "raft.service"
local values = require "raft.service.values"

local Store = service.new()

local LIST_ITEMS, LIST_BYTES = 1000, 256 * 1024 -- of one answer
local CHANGES_MAX = 1000 -- keys that one transaction sets
local ITEM_BYTES = 96 -- of memory, besides the key and the value
local TIMER_BYTES = 224 -- the same, for a key that expires
local OPTIONS = { expect = true, set = true, ttl = true }

local function bytes_of(key, value, ends)
  if value == nil then
    return 0
  end
  local bytes = ITEM_BYTES + #key + service.size(value)
  return ends and bytes + TIMER_BYTES + 2 * #key or bytes
end

service.account(Store, "keys", function(self)
  local bytes = 0
  for key, item in pairs(self.items) do
    bytes = bytes + bytes_of(key, item.value, item.ends)
  end
  return bytes
end)

-- The timer of an overdue key may still be to come.
local function is_alive(self, item)
  return item ~= nil and not (item.ends and item.ends <= self:time())
end

local function item_of(self, key)
  local item = self.items[service.text(key, "key")]
  return is_alive(self, item) and item or { revision = 0 }
end

-- Returns a change with the bytes that it adds. A value of nil deletes the key.
local function change_of(self, key, value, ends)
  local old = self.items[key]
  local growth = bytes_of(key, value, ends)
  if old then
    growth = growth - bytes_of(key, old.value, old.ends)
  end
  return { key = key, value = value, ends = ends, old = old, growth = growth }
end

-- As change_of, for what a client has sent.
local function checked_change(self, key, value, ends)
  if value == null then
    value = nil
  end
  service.check_event { key = service.text(key, "key"), value = value,
    revision = values.TIME_MAX }
  return change_of(self, key, value, ends)
end

local function write(self, change, revision)
  local key, value, ends = change.key, change.value, change.ends
  if value == nil and not change.old then
    return
  elseif value ~= nil and ends then
    self:at(ends, "expire", key)
  else
    self:cancel("expire", key)
  end
  self.items[key] = value ~= nil
    and { value = value, revision = revision, ends = ends } or nil
  service.add_bytes(self, "keys", change.growth)
  self:publish("changes", { key = key, value = value, revision = revision })
end

-- Makes all the changes, or refuses before the first.
local function commit(self, changes)
  local growth, timers = 0, 0
  for _, change in ipairs(changes) do
    growth = growth + change.growth
    if change.ends and change.value ~= nil
       and not (change.old and change.old.ends) then
      timers = timers + 1
    end
  end
  service.check_room(self, "keys", growth)
  if timers > 0 then
    self:check_timers(timers, "expire")
  end
  local revision = self:token "revisions"
  for _, change in ipairs(changes) do
    write(self, change, revision)
  end
  return revision
end

local function end_of(self, ttl)
  return ttl and service.whole(self:time(ttl), "end")
end

local function map_of(self, value, noun)
  if value ~= nil and type(value) ~= "table" then
    self:refuse("invalid", "expected a table of keys as " .. noun)
  end
  return value or {}
end

function Store:init()
  self.items = service.compact()
end

function Store.command:transact(given)
  given = service.options(given, OPTIONS)
  local wanted, changes = map_of(self, given.set, "set"), {}
  local ends = end_of(self, given.ttl)
  for key, revision in pairs(map_of(self, given.expect, "expect")) do
    revision = service.whole(values.unquoted(revision), "revision")
    if item_of(self, key).revision ~= revision then
      self:refuse("changed", "the key " .. key .. " has another revision")
    end
  end
  for key, value in pairs(wanted) do
    if #changes == CHANGES_MAX then
      self:refuse("too_large", "expected at most 1000 keys in a transaction")
    end
    changes[#changes + 1] = checked_change(self, key, value, ends)
  end
  return commit(self, changes)
end

local transact = Store.command.transact

-- This is a transaction of one key. It takes a shorter way, unless a user has
-- replaced transact, as for a check of all writes.
function Store.command:set(key, value, ttl, ...)
  if values.has_any(...) then
    self:refuse("invalid", 'expected ["set", key, value, ttl], got more'
      .. " arguments; for a condition, use transact")
  elseif self.command.transact ~= transact then
    return self.command.transact(self, { ttl = ttl,
      set = { [service.text(key, "key")] = value == nil and null or value } })
  end
  return commit(self, { checked_change(self, key, value, end_of(self, ttl)) })
end

function Store.command:delete(key)
  local existed = item_of(self, key).revision > 0
  self.timer.expire(self, key)
  return existed
end

function Store.timer:expire(key)
  write(self, change_of(self, key), self:token "revisions")
end

function Store.question:get(key)
  return item_of(self, key)
end

-- If the answer has 'after', the next page begins after that key.
function Store.question:list(prefix, after)
  local items, bytes, seen, last = {}, 0, 0, nil
  prefix = service.text(prefix or "", "prefix")
  if after and service.text(after, "key") < prefix then
    after = nil -- all keys of the prefix come after it
  end
  ---@type any, any
  local key, item = prefix, not after and self.items[prefix]
  if not item then
    key, item = next(self.items, after or key)
  end
  while key and key:sub(1, #prefix) == prefix do
    if seen == LIST_ITEMS or bytes >= LIST_BYTES then
      return { items = items, position = self:position "changes", after = last }
    elseif is_alive(self, item) then
      items[#items + 1] = values.with(item, "key", key)
    end
    seen, bytes, last = seen + 1, bytes + #key + service.size(item.value), key
    key, item = next(self.items, key)
  end
  return { items = items, position = self:position "changes" }
end

return Store
