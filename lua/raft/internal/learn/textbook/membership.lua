-- SPDX-License-Identifier: MIT
--
-- membership.lua - the configurations that raft.textbook appends to change the
-- members.

local membership = {}

-- The level of the caller of Node:configure, seen from membership.read.
local CALLER = 3

local function is_id(id)
  return type(id) == "number" and id >= 1 and id < 2 ^ 53 and id % 1 == 0
end

-- Returns a list of ids as the engine needs it: sorted, and each id once.
-- Returns nil for anything but such a list.
local function sorted(list)
  if type(list) ~= "table" then return nil end
  local ids, seen = {}, {}
  for key, id in pairs(list) do
    if type(key) ~= "number" or not is_id(id) then return nil end
    ids[#ids + 1], seen[id] = not seen[id] and id or nil, true
  end
  table.sort(ids)
  return ids
end

--- Returns a copy of the members that a user has named. Raises on misuse.
---@param members { voters: integer[], learners: integer[]? }
---@return { voters: integer[], learners: integer[], index: integer? }
function membership.read(members)
  if type(members) ~= "table" then
    error("configure: expected a table, got " .. type(members), CALLER)
  end
  for key in pairs(members) do
    if key ~= "voters" and key ~= "learners" then
      error("configure: expected the fields voters and learners, got "
        .. tostring(key), CALLER)
    end
  end
  local voters, learners = sorted(members.voters),
    sorted(members.learners or {})
  if not (voters and learners) then
    error(("configure: %s: expected a list of ids, such as { 1, 2, 3 }"):format(
      voters and "learners" or "voters"), CALLER)
  end
  return { voters = voters, learners = learners }
end

--- Returns the next configuration on the way to the wanted one. That is a joint
--- one if old and new majorities need not overlap (Diss. 4.1, 4.3).
---@param latest { voters: integer[] }
---@param target { voters: integer[], learners: integer[] }
---@return table
function membership.towards(latest, target)
  local is_old, changes = {}, #latest.voters
  for _, id in ipairs(latest.voters) do
    is_old[id] = true
  end
  for _, id in ipairs(target.voters) do
    changes = changes + (is_old[id] and -1 or 1)
  end
  return { voters = target.voters, learners = target.learners,
    outgoing = changes > 1 and latest.voters or nil }
end

return membership
