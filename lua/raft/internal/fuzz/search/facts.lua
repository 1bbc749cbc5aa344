-- SPDX-License-Identifier: MIT
--
-- facts.lua - describes a row more finely than its shape does (rows.lua).
--
-- A shape has only the sign of a number. Two more kinds of facts tell a third
-- attempt from the first, and a full worker from a busy one:
--
--   * The value of a small counter, which is a column that mostly rises by one.
--   * That a number equals its limit. A limit is another column of the row,
--     which the number has always been below, or always above.

local Rows = require "raft.internal.fuzz.search.rows"

local facts = {}

local mix = Rows.mix
local COUNT_MAX = 5 -- greater values are left to the peaks of features.lua
local JUMP = 3 -- a greater rise outweighs so many rises by one
local BELOW, ABOVE, CROSSED = 1, 2, 3

--- Learns from a number that has changed.
---@param row raft.fuzz.Row
---@param column raft.fuzz.Column
---@param old number its previous value
function facts.learn(row, column, old)
  local value, sides = row.cells[column], column.sides or {}
  column.rises, column.sides = column.rises or 0, sides
  if value > old then
    column.rises = column.rises + (value == old + 1 and 1 or -JUMP)
  end
  for other, limit in next, row.cells do
    if type(limit) == "number" and limit > 0 and value ~= limit then
      local side = value < limit and BELOW or ABOVE
      sides[other] = (sides[other] or side) == side and side or CROSSED
    end
  end
end

local function add_fact(row, fact)
  row.facts[fact], row.fine_shape = true, row.fine_shape + fact
end

local function add_number(row, column, value)
  if column.rises > 0 and value > 1 and value <= COUNT_MAX then
    add_fact(row, mix(column.hash, -math.floor(value)))
  end
  for other, side in next, column.sides do
    if side ~= CROSSED and row.cells[other] == value then
      add_fact(row, mix(column.hash, other.hash))
    end
  end
end

--- Adds the finer facts to row.facts, unless it has them. The state itself gets
--- none, because its counters are mostly serial numbers.
---@param row raft.fuzz.Row
---@return integer fine_shape a hash of all its facts
function facts.refine(row)
  if row.parent and not row.fine_shape then
    row.fine_shape = row.shape
    for column, value in next, row.cells do
      if column.sides and type(value) == "number" and value > 0 then
        add_number(row, column, value)
      end
    end
  end
  return row.fine_shape or row.shape
end

--- Lists the pairs of facts that a row has and did not have. Their number grows
--- with the square of its fields, and the number of shapes exponentially. The
--- same pair under another status is another one.
---@param old raft.fuzz.Row
---@param row raft.fuzz.Row the same row after a step
---@param list integer[] gets a hash of each pair
function facts.add_new_pairs(old, row, list)
  if facts.refine(old) == facts.refine(row) then
    return
  end
  for fact in next, row.facts do
    if not old.facts[fact] then
      for other in next, row.facts do
        if fact <= other or old.facts[other] then
          list[#list + 1] = fact * other + row.words
        end
      end
    end
  end
end

return facts
