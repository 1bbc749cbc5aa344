-- SPDX-License-Identifier: MIT
--
-- shorten.lua - truncates UTF-8 text without splitting a character.
--
-- A partial character would make JSON output invalid and garble the terminal.
-- All sizes are in bytes.

local shorten = {}

local SEQUENCE = 4 -- maximum length of a UTF-8 character, in bytes

-- Returns whether a character ends before this byte. Also true at the end of
-- the text.
local function is_boundary(value, at)
  local byte = value:byte(at)
  return not byte or byte < 0x80 or byte >= 0xc0
end

--- Returns the longest prefix that fits in 'size' bytes.
---@param value string
---@param size integer maximum length in bytes
---@return string
function shorten.keep_first(value, size)
  for less = 0, math.min(SEQUENCE - 1, size) do
    if is_boundary(value, size - less + 1) then
      return value:sub(1, size - less)
    end
  end
  return value:sub(1, size) -- this is not UTF-8
end

--- Returns the longest suffix that fits in 'size' bytes.
---@param value string
---@param size integer maximum length in bytes
---@return string
function shorten.keep_last(value, size)
  local from = math.max(#value - size, 0) + 1
  for more = 0, SEQUENCE - 1 do
    if is_boundary(value, from + more) then
      return value:sub(from + more)
    end
  end
  return value:sub(from)
end

return shorten
