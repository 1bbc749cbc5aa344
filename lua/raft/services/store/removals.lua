-- SPDX-License-Identifier: MIT
--
-- removals.lua - ends all keys of a lease or of a prefix at one entry, and then
-- removes them in pages.
--
-- Rule: a removal publishes an event in its first entry. So a mirror that knows
--       a removal which a restore has undone loses its position.
--
-- One timer is set while removals are under way. They take turns, so that a
-- large one does not delay the events of the others.

local attempts = require "raft.service.attempts"
local items = require "raft.services.store.items"
local pages = require "raft.services.store.pages"
local prefixes = require "raft.service.prefixes"
local service = require "raft.service"
local standard = require "raft.services.standard"
local values = require "raft.service.values"

local removals = {
  MAP = "store.removals", -- by their revisions, as text that sorts
  TIMER = "store.remove",
  TURN = "store.turn", -- 'last': the place of the one that had the last turn
}

---@class raft.services.Removal
---@field revision integer the keys that it ends have lower ones
---@field lease string?
---@field prefix string?
---@field after string? where its next page begins

local FULL = pages.FULL
-- What a removal costs besides its keys, as a number of keys.
local TURN_COST = 4
-- The key of a second timer, which runs only if the first one has failed.
local AGAIN, AGAIN_AFTER = "again", "1min"

-- Hides the keys of a removal from readers; without a cause, stops doing so.
local function set_hidden(self, removal, cause)
  local prefix = removal.prefix
  local ended = cause
    and { revision = removal.revision, time = self:time(), cause = cause }
  if removal.lease then
    service.map(self, items.ENDED)[removal.lease] = ended
    return
  end
  local lengths = service.map(self, items.LENGTHS)
  local count = (lengths[#prefix] or 0) + (cause and 1 or -1)
  lengths[#prefix] = count > 0 and count or nil
  service.map(self, items.DELETED)[items.place_of(prefix, removal.revision)]
    = ended
end

local function page_of(count)
  return { count = count, bytes = FULL.bytes * count / FULL.count }
end

-- Removes one page of keys, and takes it from 'left'. Sets removal.after, and
-- returns how many of the keys readers could still see.
local function remove_page(self, removal, revision, left, cause)
  local seen = 0
  local function visit(key, item, is_ended)
    local bytes = items.weight(self, item)
    left.count, left.bytes = left.count - 1, left.bytes - #key - bytes
    if is_ended and items.remove(self, key, item, revision, cause) then
      seen = seen + 1
    end
    return bytes
  end
  local size = { count = left.count, bytes = left.bytes }
  if removal.lease then
    local start = removal.lease .. "/"
    removal.after = pages.walk(service.map(self, items.ATTACHED), start,
      removal.after, size, function(place)
        local key = place:sub(#start + 1)
        local item = self.items[key] -- a user's migrate may have dropped it
        local bytes = visit(key, item, item and item.lease == removal.lease)
        service.map(self, items.ATTACHED)[place] = nil
        return bytes
      end)
  else
    removal.after = pages.walk(self.items, removal.prefix, removal.after, size,
      function(key, item)
        return visit(key, item, item.revision < removal.revision)
      end)
  end
  return seen
end

--- Ends the keys of a lease or of a prefix, and removes the first of them.
---@param self raft.Service
---@param removal table has 'lease' or 'prefix'; it gets its revision, and
--- 'after' if further keys are left
---@param cause "expired"|"revoked"|"deleted"
---@param count integer how many keys may be removed at once
---@return integer count of the living keys that were removed at once
function removals.begin(self, removal, cause, count)
  local all = service.map(self, removals.MAP)
  local is_first = next(all) == nil
  removal.revision = self:token "revisions"
  local seen = remove_page(self, removal, removal.revision, page_of(count),
    cause)
  if removal.after then
    set_hidden(self, removal, cause)
    all[values.sortable(removal.revision)] = removal
    prefixes.end_round "changes" -- for the mirrors of keys without events yet
    if is_first then
      standard.after(self, 0, removals.TIMER)
    end
  end
  return seen
end

local function take_turns(self, count)
  local turn = service.map(self, removals.TURN)
  local all, revision = service.map(self, removals.MAP), self:token "revisions"
  local left = page_of(count)
  while next(all) ~= nil and left.count > 0 and left.bytes > 0 do
    local last = next(all, turn.last) or next(all) --[[@as string]]
    local removal = all[last]
    turn.last = last
    remove_page(self, removal, revision, left)
    left.count = left.count - TURN_COST
    if removal.after then
      all[last] = removal
    else
      all[last] = nil
      set_hidden(self, removal, nil)
    end
  end
  if next(all) ~= nil then
    self:after(0, removals.TIMER)
  else
    turn.last = nil
    self:cancel(removals.TIMER) -- which may have failed
  end
  self:cancel(removals.TIMER, AGAIN)
end

--- The timer's handler: removes one page of keys. It can fail at an item that
-- a user's handler has written, and an operator can then drop it. But a page is
-- safe to repeat, and the keys must not stay for ever; so it tries again.
---@param self raft.Service
function removals.go_on(self)
  self:after(AGAIN_AFTER, removals.TIMER, AGAIN)
  standard.fit_page(self, take_turns, FULL.count)
end
-- raft.atomic undoes a page that fails, but must leave the second timer.
attempts.own[removals.go_on] = true

local function concerns(self, removal, prefix)
  if removal.lease then
    local attached = service.map(self, items.ATTACHED)
    local start = removal.lease .. "/" .. prefix
    return attached[start] or values.first(attached, start) ~= nil
  end
  local shared = math.min(#prefix, #removal.prefix)
  return prefix:sub(1, shared) == removal.prefix:sub(1, shared)
end

--- Returns one page of the removals that may hide keys with a prefix.
---@param self raft.Service
---@param prefix string
---@param after string? a place that an earlier call has returned
---@param size table as for pages.walk
---@return raft.services.Removal[] list
---@return string? after the last place that was looked at
---@return boolean has_more
function removals.list(self, prefix, after, size)
  local list = {}
  local rest = pages.walk(service.map(self, removals.MAP), "", after, size,
    function(place, removal)
      after, removal = place, values.with(removal, "after", nil)
      if concerns(self, removal, prefix) then
        list[#list + 1] = removal
        return service.size(removal)
      end
    end)
  return list, after, rest ~= nil
end

return removals
