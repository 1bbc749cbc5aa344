-- SPDX-License-Identifier: MIT
--
-- hits.lua - counts how often real members report that a fault has struck
-- (core/base/hit.h). A member reports only the first hit after each command.

---@class RealCluster
local RealCluster = {}

local IS_OF_DISK = { slow = true, full = true, fail = true, lies = true }

local function hit_key(name, from, to)
  return ("%s %d %d"):format(name, from, to)
end

--- Counts a member's record chaos.hit.
---@param id integer
---@param fields { fault: string, peer: integer, inbound: boolean }
function RealCluster:note_hit(id, fields)
  local keys = { hit_key(fields.fault, 0, 0), fields.inbound
    and hit_key(fields.fault, fields.peer, id)
    or hit_key(fields.fault, id, fields.peer) }
  for _, key in ipairs(keys) do
    self.hit_counts[key] = (self.hit_counts[key] or 0) + 1
  end
end

-- In namespaces, the relay injects some faults of the network.
function RealCluster:hits(name, from, to)
  if from > self.member_count or to > self.member_count
     or not IS_OF_DISK[name] and (self.hosts or self:app_names()) then
    return nil
  end
  self.records:read()
  return self.hit_counts[hit_key(name, from, to)] or 0
end

return RealCluster
