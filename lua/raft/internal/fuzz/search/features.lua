-- SPDX-License-Identifier: MIT
--
-- features.lua - describes what a step has done, as hashes. A state is rare if
-- one of its features is.
--
-- Example: the command 'take' changes a job from { state = "ready", tries = 0 }
-- to { state = "taken", tries = 1 }. Later the job is ready again, and 'take'
-- raises 'tries' to 2. Both steps change the same columns, and leave a row of
-- the same shape: taken, with a positive 'tries'. But only the second step has
-- the peak "tries is 2", and the pair "taken, and tries is 2". So the search
-- keeps that state (corpus.lua), and explores what follows a second attempt.
--
-- There are these families of features:
--
--   effects  the command, with a column that it has changed, or a kind of row
--            that it has added or removed
--   changes  the shape into which a row has changed
--   shapes   the shape of a new row, or one that two rows now have
--   peaks    the value to which a counter or a size has climbed
--   pairs    two facts (facts.lua) that a changed row now has together

local Rows = require "raft.internal.fuzz.search.rows"
local facts = require "raft.internal.fuzz.search.facts"

local features = {}

features.FAMILIES = { "effects", "changes", "shapes", "peaks", "pairs" }
--- How the rounds are shared, however many features each family has.
features.SHARES = { { "effects", 4 }, { "changes", 3 }, { "shapes", 1 },
  { "peaks", 1 }, { "pairs", 9 } }

local mix = Rows.mix
local ADDED, REMOVED, RESHAPED, TWIN = 2, 3, 4, 5
local EXACT, STRIDE, PEAK_MAX = 12, 4, 128 -- which peaks are features

-- Returns the parts of the effect as a set, and the rows that have changed.
local function compare_rows(before, view, by_family)
  local parts, changed = {}, {}
  for id, row in next, view.by_id do
    local old = before.by_id[id]
    if not old then
      parts[row.kind.hash * ADDED] = true
      table.insert(by_family.shapes, row.shape)
    else
      for column, value in next, row.cells do
        local was = old.cells[column]
        if was ~= value and value == value then -- not NaN
          parts[column.hash], changed[row] = true, old
          if type(value) == "number" and type(was) == "number" then
            facts.learn(row, column, was)
          end
        end
      end
      if old.shape ~= row.shape then
        parts[row.kind.hash * RESHAPED], changed[row] = true, old
        table.insert(by_family.changes, row.shape + RESHAPED)
      end
    end
    if view.counts[row.shape] == 2 and before.counts[row.shape] == 1 then
      table.insert(by_family.shapes, row.shape + TWIN)
    end
  end
  for id, old in next, before.by_id do
    if not view.by_id[id] then
      parts[old.kind.hash * REMOVED] = true
    end
  end
  return parts, changed
end

--- Returns the features of a step, in no particular order.
---@param before raft.fuzz.View
---@param view raft.fuzz.View
---@param cause integer a hash of the command's name
---@return table<string, integer[]> by family; no effect: nothing has changed
function features.of(before, view, cause)
  local by_family = { effects = {}, changes = {}, shapes = {}, peaks = {},
    pairs = {} }
  local parts, changed = compare_rows(before, view, by_family)
  for part in next, parts do
    table.insert(by_family.effects, mix(cause, part))
  end
  -- Only after all is learned, or the order of the rows would matter.
  for row, old in next, changed do
    facts.add_new_pairs(old, row, by_family.pairs)
  end
  for column, peak in next, view.peaks do
    if peak - 1 == before.peaks[column] and peak % 1 == 0
       and (peak <= EXACT or peak % STRIDE == 0 and peak <= PEAK_MAX) then
      table.insert(by_family.peaks, mix(column.hash, peak))
    end
  end
  return by_family
end

return features
