-- SPDX-License-Identifier: MIT
--
-- sizes.lua - the bytes that each lock counts, unless it is shared.
--
-- They are kept apart from the lock's record, which a user's handler may erase
-- or change. The timer "unlock" then still frees what was counted.

local service = require "raft.service"

local sizes = {}

local LOCK_BYTES = 352 -- of memory with its timer, besides name and owner

--- Returns the counted bytes, by the name of a lock. No shared lock has any.
---@param self raft.Service
---@return table<string, integer>
function sizes.all(self)
  return service.map(self, "lock.sizes")
end

---@param name string
---@param owner_bytes integer
---@return integer
function sizes.of(name, owner_bytes)
  return LOCK_BYTES + 4 * #name + owner_bytes
end

--- Frees the bytes of a lock.
---@param self raft.Service
---@param name string
---@return boolean was_counted
function sizes.free(self, name)
  local all = sizes.all(self)
  local bytes = all[name]
  if bytes then
    all[name] = nil
    service.add_bytes(self, "locks", -bytes)
  end
  return bytes ~= nil
end

--- Notes all sizes anew from the records, and returns their sum.
---@param self raft.Service
---@return integer
function sizes.recount(self)
  local all, bytes = sizes.all(self), 0
  for name in pairs(all) do
    all[name] = nil
  end
  for name, lock in pairs(self.locks) do
    if not lock.holders then
      all[name] = sizes.of(name, service.size(lock.owner))
      bytes = bytes + all[name]
    end
  end
  return bytes
end

return sizes
