-- SPDX-License-Identifier: MIT
--
-- signs.lua - describes what a step has brought about, as hashes. A state is
-- rare if one of its signs is.

local Rows = require "raft.testing.search.rows"

local signs = {}

--- Each family gets the same share of the search, however many signs it has.
signs.FAMILIES = { "shapes", "effects" }

local mix = Rows.mix
local EXACT, STRIDE, PEAK_MAX = 8, 4, 128 -- which values of a counter are signs

-- The shapes that one or two rows have, and the roles of names.
local function shapes_of(view)
  local found = {}
  for _, rows in next, view.rows do
    for i = 1, #rows do
      local shape = rows[i].shape
      found[found[shape] and shape + 1 or shape] = true
    end
  end
  for _, role in next, view.roles do
    found[role] = true
  end
  return found
end

-- The set of columns that have changed, and each counter that has climbed.
local function effects_of(before, view, cause)
  local list, effect = {}, 0
  for column, sum in next, view.sums do
    if sum ~= before.sums[column] then
      effect = effect + column.hash
    end
  end
  for column in next, before.sums do
    if not view.sums[column] then
      effect = effect + column.hash
    end
  end
  for column, peak in next, view.peaks do
    if peak - 1 == before.peaks[column] and peak % 1 == 0
       and (peak <= EXACT or peak % STRIDE == 0 and peak <= PEAK_MAX) then
      list[#list + 1] = mix(column.hash, peak)
    end
  end
  if effect ~= 0 then
    list[#list + 1] = effect + cause
  end
  return list
end

--- Returns the signs of a step, in no particular order.
---@param before raft.search.View
---@param view raft.search.View
---@param cause integer a hash of the command's name
---@return table<string, integer[]> by family; no effects: nothing has changed
function signs.of(before, view, cause)
  local old, shapes = shapes_of(before), {}
  for shape in next, shapes_of(view) do
    if not old[shape] then
      shapes[#shapes + 1] = shape
    end
  end
  return { shapes = shapes, effects = effects_of(before, view, cause) }
end

return signs
