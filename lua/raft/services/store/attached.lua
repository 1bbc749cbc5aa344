-- SPDX-License-Identifier: MIT
--
-- attached.lua - what the store adds to leases: keys that end with them.

local items = require "raft.services.store.items"
local leases = require "raft.services.leases"
local pages = require "raft.services.store.pages"
local removals = require "raft.services.store.removals"
local service = require "raft.service"
local values = require "raft.service.values"

local attached = {}

-- A tick ends up to 1,000 leases, so each of them removes one key at once.
local KEYS_AT_END = { expired = 1, revoked = pages.FULL.count }

--- Ends the keys of a lease that has ended.
---@param self raft.Service
---@param id string
---@param cause "expired"|"revoked"
function attached.remove(self, id, cause)
  removals.begin(self, { lease = id }, cause, KEYS_AT_END[cause])
end

--- The query "lease.get".
---@param self raft.Service
---@param id string
---@param after string? a key
---@return { ttl: integer, renewed: integer, keys: string[], after: string? }?
function attached.get(self, id, after)
  local lease = service.map(self, leases.MAP)[service.text(id, "lease")]
  if not lease then
    return nil
  end
  local prefix, keys = id .. "/", {}
  local last = pages.walk(service.map(self, items.ATTACHED), prefix,
    after and prefix .. service.text(after, "key"), pages.FULL, function(place)
      local key = place:sub(#prefix + 1)
      local item = self.items[key]
      if item and item.lease == id and not items.cause_of_end(self, key, item)
      then
        keys[#keys + 1] = key
      end
      return items.weight(self, item)
    end)
  local answer = values.with(lease, "keys", keys) -- a command may call this
  answer.after = last and last:sub(#prefix + 1)
  return answer
end

--- The query "lease.list".
---@param self raft.Service
---@param after string? an id
---@return { leases: table[], after: string? }
function attached.list(self, after)
  local list = {}
  after = pages.walk(service.map(self, leases.MAP), "",
    after and service.text(after, "lease"), pages.FULL, function(id, lease)
      list[#list + 1] = values.with(lease, "id", id)
    end)
  return { leases = list, after = after }
end

return attached
