-- SPDX-License-Identifier: MIT
--
-- features.lua - describes what a step has done, as hashes. A state is rare if
-- one of its features is. There are these families of features:
--
--   effects  the command, with a column that it has changed, or a kind of row
--            that it has added or removed
--   changes  the shape into which a row has changed
--   shapes   the shape of a new row, or one that two rows now have
--   peaks    the value to which a counter or a size has climbed

local Rows = require "raft.fuzz.search.rows"

local features = {}

features.FAMILIES = { "effects", "changes", "shapes", "peaks" }
--- How the rounds are shared, however many features each family has.
features.SHARES = { "effects", "effects", "effects", "effects", "changes",
  "changes", "changes", "shapes", "peaks" }

local mix = Rows.mix
local ADDED, REMOVED, RESHAPED, TWIN = 2, 3, 4, 5
local EXACT, STRIDE, PEAK_MAX = 12, 4, 128 -- which peaks are features

-- Returns the parts of the effect, as a set.
local function compare_rows(before, view, found)
  local parts = {}
  for id, row in next, view.by_id do
    local old = before.by_id[id]
    if not old then
      parts[row.kind.hash * ADDED] = true
      table.insert(found.shapes, row.shape)
    else
      for column, value in next, row.cells do
        if old.cells[column] ~= value and value == value then -- not NaN
          parts[column.hash] = true
        end
      end
      if old.shape ~= row.shape then
        parts[row.kind.hash * RESHAPED] = true
        table.insert(found.changes, row.shape + RESHAPED)
      end
    end
    if view.counts[row.shape] == 2 and before.counts[row.shape] == 1 then
      table.insert(found.shapes, row.shape + TWIN)
    end
  end
  for id, old in next, before.by_id do
    if not view.by_id[id] then
      parts[old.kind.hash * REMOVED] = true
    end
  end
  return parts
end

--- Returns the features of a step, in no particular order.
---@param before raft.fuzz.View
---@param view raft.fuzz.View
---@param cause integer a hash of the command's name
---@return table<string, integer[]> by family; no effect: nothing has changed
function features.of(before, view, cause)
  local found = { effects = {}, changes = {}, shapes = {}, peaks = {} }
  for part in next, compare_rows(before, view, found) do
    table.insert(found.effects, mix(cause, part))
  end
  for column, peak in next, view.peaks do
    if peak - 1 == before.peaks[column] and peak % 1 == 0
       and (peak <= EXACT or peak % STRIDE == 0 and peak <= PEAK_MAX) then
      table.insert(found.peaks, mix(column.hash, peak))
    end
  end
  return found
end

return features
