-- SPDX-License-Identifier: MIT
--
-- topology.lua - the neighbours that the workload broadcast suggests.

local topology = {
  SHAPES = { "grid", "line", "total", "tree", "tree2", "tree3", "tree4" } }

local CHILDREN = { line = 1, tree = 2, tree2 = 2, tree3 = 3, tree4 = 4 }

-- Members count from 0 here, and a is below b.
local function are_neighbours(shape, a, b, count)
  if shape == "grid" then
    local side = math.ceil(math.sqrt(count))
    return b == a + side or b == a + 1 and b % side > 0
  end
  return shape == "total" or a == math.floor((b - 1) / CHILDREN[shape])
end

--- Makes the request that lists the neighbours of each member. Because of
--- 'has_member_ids', program/child/clients.lua puts names in place of the ids.
---@param shape string one of topology.SHAPES
---@param count integer of members
---@return table
function topology.request(shape, count)
  local lists = {}
  for b = 1, count do
    lists[b] = {}
    for a = 1, b - 1 do
      if are_neighbours(shape, a - 1, b - 1, count) then
        table.insert(lists[a], b)
        table.insert(lists[b], a)
      end
    end
  end
  return { type = "topology", topology = lists, has_member_ids = true }
end

return topology
