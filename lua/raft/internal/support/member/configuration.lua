-- SPDX-License-Identifier: MIT
--
-- configuration.lua - converts the members of a stored configuration to the
-- format of a member's status and of `luaraft members`.

local configuration = {}

local VOTER, LEARNER, OUTGOING = 1, 2, 4 -- as in core/wire/configuration.h
local PRIORITY = 100 -- default for a member without a stored priority

-- Returns whether the bit mask 'roles' contains 'role'.
local function has(roles, role)
  return roles % (2 * role) >= role
end

--- Describes the members of a configuration.
---@param value any a decoded configuration entry. Each item of its 'members' is
--- an array of id, address, bit mask of roles, and optional priority.
---@return table[]? members the same items with named fields and one boolean for
--- each role; nil if the value is not a configuration
function configuration.members(value)
  if type(value) ~= "table" or type(value.members) ~= "table" then
    return nil
  end
  local members = {}
  for i, one in ipairs(value.members) do
    members[i] = { id = one[1], address = one[2], voter = has(one[3], VOTER),
      learner = has(one[3], LEARNER), outgoing = has(one[3], OUTGOING),
      priority = one[4] or PRIORITY }
  end
  return members
end

return configuration
