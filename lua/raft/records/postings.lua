-- SPDX-License-Identifier: MIT
--
-- postings.lua - the positions of a computed index, packed into blocks.
--
-- A position is place .. row, as in any index. Positions of one place differ
-- only in a tail: the fields of the key that the index lacks. The part before
-- the tail is the stem. A map has each block under its first position. A block
-- is a string: the length of the place and that of a tail, in two bytes each,
-- and then sorted tails of that length. A newer library must accept this.

local ordered = require "raft.ordered"
local store = require "raft.records.store"

local postings = {}

local HEADER_BYTES, BLOCK_BYTES = 4, 256

local byte, char, floor, sub = string.byte, string.char, math.floor, string.sub

local function two_bytes(number)
  return char(floor(number / 256), number % 256)
end

local function number_at(block, at)
  local high, low = byte(block, at, at + 1)
  return high * 256 + low
end

-- Returns how many bytes of a block precede the first tail that is >= 'tail'.
local function search(block, width, tail)
  if sub(block, -width) < tail then -- new records usually have the highest key
    return #block
  end
  local low, high = 0, floor((#block - HEADER_BYTES) / width)
  while low < high do
    local middle = floor((low + high) / 2)
    local at = HEADER_BYTES + middle * width
    if sub(block, at + 1, at + width) < tail then
      low = middle + 1
    else
      high = middle
    end
  end
  return HEADER_BYTES + low * width
end

-- Like search, for any position after the block's key. Also returns the width.
local function offset_of(key, block, position)
  local width = number_at(block, 3)
  local stem_bytes = #key - width
  if sub(position, 1, stem_bytes) ~= sub(key, 1, stem_bytes) then
    return #block, width
  end
  return search(block, width, sub(position, stem_bytes + 1)), width
end

local function bytes_of(key, block)
  return store.PAIR_BYTES + #key + #block
end

-- Stores a block unless it is empty, and returns its bytes.
local function save(map, stem, header, tails)
  if tails == "" then
    return 0
  end
  local key, block = stem .. sub(tails, 1, number_at(header, 3)),
    header .. tails
  map[key] = block
  return bytes_of(key, block)
end

--- Returns the bytes of a position that needs a block of its own.
---@param place string
---@param row string
---@return integer
function postings.bytes_alone(place, row)
  return store.PAIR_BYTES + #place + HEADER_BYTES + 2 * #row
end

--- Adds a position that is not there.
---@param map table
---@param place string
---@param head string the beginning of the row, which the place determines
---@param tail string the rest of the row
---@return integer growth in bytes
function postings.add(map, place, head, tail)
  local stem, growth = place .. head, 0
  local key, block = ordered.previous(map, stem .. tail)
  if key and sub(key, 1, #stem) == stem then
    local width = #key - #stem
    local at = search(block, width, tail)
    if width == #tail and #block < BLOCK_BYTES then
      map[key] = at == #block and block .. tail
        or sub(block, 1, at) .. tail .. sub(block, at + 1)
      return width
    elseif at < #block then -- the tail goes between the two parts
      map[key] = sub(block, 1, at)
      growth = at - #block
        + save(map, stem, sub(block, 1, HEADER_BYTES), sub(block, at + 1))
    end
  end
  local tails = tail
  key, block = ordered.next(map, stem .. tail)
  if key and #key == #stem + #tail and sub(key, 1, #stem) == stem
     and #block < BLOCK_BYTES then
    map[key], growth = nil, growth - bytes_of(key, block)
    tails = tail .. sub(block, HEADER_BYTES + 1)
  end
  return growth + save(map, stem, two_bytes(#place) .. two_bytes(#tail), tails)
end

--- Removes a position that is there.
---@param map table
---@param position string
---@return integer growth in bytes, which is negative
function postings.remove(map, position)
  local key, block = ordered.previous(map, position .. "\0")
  local width = number_at(block, 3)
  if key == position then
    map[key] = nil
    return save(map, sub(key, 1, -width - 1), sub(block, 1, HEADER_BYTES),
      sub(block, HEADER_BYTES + width + 1)) - bytes_of(key, block)
  end
  local at = search(block, width, sub(position, -width))
  map[key] = sub(block, 1, at) .. sub(block, at + width + 1)
  return -width
end

--- Finds the first position that is >= 'from', or the last one that is less.
---@param map table
---@param from string
---@param is_reverse boolean
---@return string? position
---@return string? row
function postings.seek(map, from, is_reverse)
  local key, block = ordered.previous(map, from)
  local found
  if key then
    local at, width = offset_of(key, block, from)
    if is_reverse then
      at = at - width
    end
    if at < #block then
      found = sub(key, 1, -width - 1) .. sub(block, at + 1, at + width)
    end
  end
  if not found and not is_reverse then
    found, block = ordered.next(map, key)
  end
  return found, found and sub(found, number_at(block, 1) + 1)
end

--- Counts the positions with low <= position < high, block by block.
---@param map table
---@param low string
---@param high string
---@return integer
function postings.count(map, low, high)
  local key, block = ordered.previous(map, high)
  if not key or low >= high then
    return 0
  end
  local count, last, width = 0, offset_of(key, block, high)
  while key >= low do
    count = count + (last - HEADER_BYTES) / width
    key, block = ordered.previous(map, key)
    if not key then
      return floor(count)
    end
    last, width = #block, number_at(block, 3)
  end
  return floor(count + (last - offset_of(key, block, low)) / width)
end

return postings
