-- SPDX-License-Identifier: MIT
--
-- binary.lua - big-endian integers for drivers. Lua 5.1 has no string.pack.

local binary = {}

--- Returns the integer 'value' as 'size' bytes, in big-endian order and two's
--- complement.
---@param value integer
---@param size integer
---@return string
function binary.pack(value, size)
  local text = ""
  for _ = 1, size do
    text = string.char(value % 256) .. text
    value = math.floor(value / 256)
  end
  return text
end

--- Returns the signed big-endian integer in 'text'. It is exact up to 2^53.
---@param text string
---@param at integer? the position of its first byte; default: 1
---@param size integer? the number of its bytes; default: all from there
---@return integer
function binary.unpack(text, at, size)
  at = at or 1
  local value = text:byte(at) < 128 and 0 or -1
  for i = at, size and at + size - 1 or #text do
    value = value * 256 + text:byte(i)
  end
  return value
end

return binary
