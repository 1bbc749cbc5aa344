-- SPDX-License-Identifier: MIT
--
-- slots.lua - replaces the arguments of a random call with values of the state.
--
-- A slot is one parameter of a handler, or a field within it. Each success
-- shows which columns (rows.lua) had the slot's value. If one nearly always
-- has, the slot is bound: it holds an id, an epoch or a token.

local Samples = require "raft.testing.calls.samples"
local places = require "raft.testing.calls.places"
local random = require "raft.support.random"

---@class raft.search.Slot
---@field successes number weighted by UNAIDED
---@field hits table<raft.search.Column, number> those in which it had the value
---@field best number the share of the column with the most hits
---@field weights table<raft.search.Column, number> a cache for weight_of
---@field tries table<number, integer> by way: a row's shape, or one of BOUNDS
---@field wins table<number, integer> the successes among those

---@class raft.search.Slots
---@field rows raft.search.Rows
---@field random raft.support.Random
---@field known table<string, raft.search.Slot> by the path of a place
---@field bounds table<raft.search.Slot, integer> of this sequence
local Slots = {}
Slots.__index = Slots

local LESSONS, LESSON_ODDS = 200, 12 -- later successes are only sampled
local NAMESAKE = 12 -- the weight of a column that is named like the slot
local NEIGHBOUR = 6 -- and of a column beside that of the previous argument
local BOUND = 0.85
-- The weight of a success with a random value. A borrowed one proves less,
-- since it is always found in its column.
local UNAIDED = 8
local BOUNDS = { 3, 8, 5000, 1000000, 0 } -- 0: the sample stays as it is
local OTHER_BOUND_ODDS = 12

---@param rows raft.search.Rows
---@param generator raft.support.Random
---@return raft.search.Slots
function Slots.new(rows, generator)
  return setmetatable({ rows = rows, random = generator, known = {},
    bounds = {} }, Slots)
end

local function chance(self)
  return self.random:draw() / random.MAX
end

local function hope_of(slot, way)
  return ((slot.wins[way] or 0) + 1) / ((slot.tries[way] or 0) + 1)
end

local function is_namesake(place, column)
  return column.name == place.name or column.name == place.name .. "s"
end

-- Without a declaration, only a name justifies another type than the guess has.
local function weight_of(place, column)
  local slot, is_named = place.slot, is_namesake(place, column)
  local share = ((slot.hits[column] or 0) + 1) / (slot.successes + 1)
  local is_id = is_named or column.is_key and place.name:find "%f[%a]id$"
  if column.type ~= type(place.holder[place.key])
     and (place.wanted or not is_id) then
    share = 0
  end
  local cube = share * share * share -- pow() differs between C libraries
  slot.weights[column] = cube * cube * (is_named and NAMESAKE or 1)
  return slot.weights[column]
end

local function choose_column(self, place, previous)
  local columns, present = self.rows.columns, self.rows.view.sums
  local weights, sum, ends = place.slot.weights, 0, {}
  local near = previous and previous.column.kind
  for at = 1, #columns do
    local column = columns[at]
    if present[column] then
      sum = sum + (weights[column] or weight_of(place, column))
        * (column.kind == near and NEIGHBOUR or 1)
    end
    ends[at] = sum
  end
  local point = chance(self) * sum
  for at = 1, #ends do
    if ends[at] > point then
      return columns[at]
    end
  end
end

-- Values belong together if their rows are close, or name each other.
local function closeness(row, column, taken)
  local score = 0
  for _, place in ipairs(taken) do
    local other, value = place.row, place.holder[place.key]
    if other == row then
      score = score + (place.column == column and -2 or 2)
    elseif other.parent == row or row.parent == other or row.kind ~= other.kind
       and row.parent == other.parent and row.parent.parent then
      score = score + 1
    elseif type(value) == "string" then
      for _, cell in next, row.cells do
        score = score + (cell == value and 1 or 0)
      end
    end
  end
  return score
end

-- A handler without declarations may rely on numbers like the guessed ones.
local function fits(place, value)
  if place.wanted then
    return Samples.fits(place.wanted, value)
  end
  return type(value) == "string" or value > 0 and value % 1 == 0
end

local function borrow(self, place, taken)
  local column, most = choose_column(self, place, taken[#taken]), -math.huge
  for _, row in ipairs(column and self.rows.view.rows[column.kind] or {}) do
    local value = row.cells[column]
    if value and fits(place, value) and (type(value) == "number"
       or not self.rows.is_word[value] or is_namesake(place, column)) then
      local luck = chance(self)
      local score = closeness(row, column, taken)
        + luck * luck * hope_of(place.slot, row.shape)
      if score > most then
        place.row, most = row, score
      end
    end
  end
  if place.row then
    place.holder[place.key] = place.row.cells[column]
    place.column, place.way, taken[#taken + 1] = column, place.row.shape, place
  end
end

-- Values from a narrow range meet each other, as the prices of two orders must.
local function narrow(self, place)
  local slot, wanted = place.slot, place.wanted
  local bound, most = self.bounds[slot], -1
  if not bound or self.random:number(OTHER_BOUND_ODDS) == 1 then
    for _, one in ipairs(BOUNDS) do
      local score = chance(self) * hope_of(slot, one)
      if score > most then
        bound, most = one, score
      end
    end
    self.bounds[slot] = self.bounds[slot] or bound
  end
  place.way = bound
  local least, value = math.max(math.ceil(wanted.min), 1), nil
  if bound > 0 and wanted.kind == "text" then
    value = string.char(96 + self.random:number(3)):rep(least)
  elseif bound > 0 and least <= wanted.max then
    value = least - 1 + self.random:number(
      math.floor(math.min(bound, wanted.max - least + 1)))
  end
  if Samples.fits(wanted, value) then
    place.holder[place.key] = value
  end
end

--- Returns a call like this one, whose bound arguments mostly suit the state.
---@param handler raft.machine.Handler
---@param sample table a valid call
---@return table call
---@return table[] places for Slots:learn
---@return integer case a hash of its choices, and of the rows that it names
function Slots:fill(handler, sample)
  local call, list = places.open(handler, sample)
  local taken, case = {}, 0
  for _, place in ipairs(list) do
    local wanted = place.wanted
    if not wanted or wanted.min and wanted.kind ~= "duration" then
      local slot = self.known[place.path] or { successes = 0, hits = {},
        best = 1, weights = {}, tries = {}, wins = {} }
      self.known[place.path], place.slot = slot, slot
      local square = slot.best * slot.best
      if chance(self) < math.max(0.1, 0.9 * square * square) then
        borrow(self, place, taken)
      end
      if place.row and slot.best >= BOUND then
        case = case + place.row.shape
      elseif wanted and not (place.row or wanted.from or wanted.examples) then
        narrow(self, place)
      end
    elseif wanted.choices and place.holder == call then
      case = case + self.rows.hashes[tostring(call[place.key])]
    end
  end
  return call, list, case
end

local function count_hits(self, place, view)
  local slot, value = place.slot, place.holder[place.key]
  local weight, most = place.row and 1 or UNAIDED, 0
  for _, column in ipairs(self.rows.columns) do
    for _, row in ipairs(view.rows[column.kind] or {}) do
      if row.cells[column] == value then
        slot.hits[column] = (slot.hits[column] or 0) + weight
        break
      end
    end
    most = math.max(most, slot.hits[column] or 0)
  end
  slot.successes = slot.successes + weight
  slot.best, slot.weights = most / slot.successes, {}
end

--- Learns from the outcome of a call.
---@param list table[] its places, from Slots:fill
---@param view raft.search.View the state before the call
---@param has_worked boolean
function Slots:learn(list, view, has_worked)
  for _, place in ipairs(list) do
    local slot, way = place.slot, place.way
    if way then
      slot.tries[way] = (slot.tries[way] or 0) + 1
      slot.wins[way] = (slot.wins[way] or 0) + (has_worked and 1 or 0)
    end
    if slot and has_worked
       and (slot.successes < LESSONS or self.random:number(LESSON_ODDS) == 1)
    then
      count_hits(self, place, view)
    end
  end
end

return Slots
