-- SPDX-License-Identifier: MIT
--
-- judges.lua - who may renew, release and watch a lock; see standard.finish.

local slots = require "raft.services.lock.slots"
local values = require "raft.service.values"

local judges = {}

--- Returns a judge that asks whether the caller may take the lock as a token
--- holds it. For a token that holds nothing, the caller stands for the owner.
---@param prefix string of the lock's name
---@return function
function judges.of_holder(prefix)
  return function(self, may_start, name, token, ttl)
    local full_name = prefix .. values.text(name, "name")
    local held = self.locks[full_name]
    token = values.unquoted(token)
    if held and held.holders then
      held = select(2, slots.find(self, full_name, token))
    end
    if not held or held.token ~= token then
      held = { owner = self:caller() }
    end
    return may_start(name, held.owner, ttl or 0, held.count or 1)
  end
end

return judges
