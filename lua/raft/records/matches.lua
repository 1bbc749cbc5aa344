-- SPDX-License-Identifier: MIT
--
-- matches.lua - finds the records of a selection of a computed index.
--
-- The selection has a prefix for each value that its records must have. Its
-- positions and cursors are those of the first prefix.

local null = require("raft").null
local ordered = require "raft.ordered"
local postings = require "raft.records.postings"
local running = require "raft.service.running"
local store = require "raft.records.store"
local values = require "raft.service.values"

local matches = {}
store.matches = matches

local ALL_MAX = 128 -- in some scripts, each character of a title is a value
local EXPECTED = "a list of 1 to " .. ALL_MAX .. " values"
-- A page ends early after so many seeks that have led to no record.
local SEEKS_MAX = 2048
local VALUES_PER_SEEK = 16 -- reading so many of a note costs about as much

local sub = string.sub
local unpack = table.unpack or unpack -- luacheck: ignore 113 143

--- Completes the selection of collection:by.
---@param selection raft.records.Selection has no prefix yet
---@param place_of function see collection.lua
---@param ... any the values, of which the computed one may be a list
---@return raft.records.Selection
function matches.select(selection, place_of, ...)
  local index, given, count = selection.index, { ... }, select("#", ...)
  local list, prefixes = given[index.computed_at], {}
  if type(list) ~= "table" then
    prefixes[1] = place_of(selection.store, index, count, ...)
  elseif next(list) == nil or list[ALL_MAX + 1] ~= nil then
    running.refuse("invalid", "expected " .. EXPECTED .. ", got "
      .. ordered.count(list))
  else
    for key, value in pairs(list) do
      if key ~= #prefixes + 1 then
        prefixes = {}
        break
      end
      given[index.computed_at] = value
      prefixes[key] = place_of(selection.store, index, count,
        unpack(given, 1, count))
    end
  end
  if not prefixes[1] then
    values.invalid(EXPECTED, list)
  end
  selection.map = index.postings
  selection.prefix, selection.prefixes = prefixes[1], prefixes
  return selection
end

--- Returns the position at which a selection lists a record, whatever its
--- cursor: the first of those that the record has.
---@param self raft.records.Selection
---@param options raft.records.Options
---@param row string
---@return string? position
---@return integer count about how many values were read
function matches.position_of(self, options, row)
  local bounds = {}
  for name, value in pairs(options) do
    if name ~= "cursor" and value ~= null then
      bounds[name] = value
    end
  end
  local low, high = self:_ends(bounds)
  local note, is_reverse = self.index.notes[row] or {}, options.reverse == true
  local first
  for at = 3, #note do
    local position = note[1] .. note[at] .. note[2] .. row
    if position >= low and position < high
       and (not first or (position > first) == is_reverse) then
      first = position
    end
  end
  return first, #note
end

-- Only reading is refused, so that a task can be started on a closed index.
local function check_open(self)
  if self.index.is_building then
    store.computed.refuse_closed(self.store.name)
  end
end

--- Counts the records of one value, which have one position each. Returns nil
--- for any other selection.
---@param self raft.records.Selection
---@param options raft.records.Options
---@return integer?
function matches.count(self, options)
  if self.prefixes[2] or self.next_field <= self.index.computed_at then
    return nil
  end
  check_open(self)
  return postings.count(self.map, self:_ends(options))
end

--- Iterates over the positions, and the lengths of their rows. It is a leapfrog
--- join: the prefixes take turns to skip ahead, until all have the same rest.
---@param self raft.records.Selection
---@param options raft.records.Options
---@param may_pause boolean? allows a position without a length: no record is
--- left up to there, and the page must end
---@return fun(): string?, integer?
function matches.walk(self, options, may_pause)
  local low, high = self:_ends(options)
  local is_reverse = options.reverse == true
  local prefixes = self.prefixes --[[@as string[] ]]
  local rest = sub(is_reverse and high or low, #self.prefix + 1)
  local is_inclusive, turn, wasted = not is_reverse, 0, 0
  local is_met = {}
  local function spend(seeks)
    wasted = wasted + seeks
    running.seeks = running.seeks + seeks
  end
  -- Unless the prefix has its value, a record can be at several positions. Only
  -- its note knows of those before a cursor.
  local function is_first(position, row)
    if self.next_field > self.index.computed_at then
      return true
    end
    local was_met = is_met[row]
    is_met[row] = true
    if was_met or not options.cursor then
      return not was_met
    end
    local first, count = matches.position_of(self, options, row)
    spend(count / VALUES_PER_SEEK)
    return position == first
  end
  return function()
    check_open(self)
    local agreed = 0
    while true do
      turn = turn % #prefixes + 1
      spend(1)
      local prefix = prefixes[turn]
      local from = prefix .. rest .. (is_inclusive == is_reverse and "\0" or "")
      local hit, row = postings.seek(self.map, from, is_reverse)
      if not hit or sub(hit, 1, #prefix) ~= prefix then
        return nil
      end
      local found = sub(hit, #prefix + 1)
      local position = self.prefix .. found
      if position < low or position >= high then
        return nil
      elseif found == rest then
        agreed = agreed + 1
      elseif may_pause and wasted > SEEKS_MAX then
        return self.prefix .. rest, nil
      else
        rest, agreed = found, 1
      end
      is_inclusive = agreed < #prefixes
      if not is_inclusive then
        agreed = 0
        if is_first(position, row) then
          wasted = wasted - #prefixes
          return position, #row
        end
      end
    end
  end
end

return matches
