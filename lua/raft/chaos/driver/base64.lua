-- SPDX-License-Identifier: MIT
--
-- base64.lua - base 64 (RFC 4648) for drivers.

local base64 = {}

local DIGITS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
  .. "0123456789+/"

--- Returns the bytes of 'text' in base 64, padded with "=".
---@param text string
---@return string
function base64.encode(text)
  local out = {}
  for at = 1, #text, 3 do
    local a, b, c = text:byte(at, at + 2)
    local bits = a * 65536 + (b or 0) * 256 + (c or 0)
    local group = {}
    for i = 1, 4 do
      local digit = math.floor(bits / 64 ^ (4 - i)) % 64
      group[i] = DIGITS:sub(digit + 1, digit + 1)
    end
    group[3] = b and group[3] or "="
    group[4] = c and group[4] or "="
    out[#out + 1] = table.concat(group)
  end
  return table.concat(out)
end

--- Returns the bytes for a 'text' in base 64, with or without padding. Skips
--- line breaks, and also reads the alphabet for URLs.
---@param text string
---@return string
function base64.decode(text)
  local out = {}
  local digits = text:gsub("%s", ""):gsub("[-_]", { ["-"] = "+", _ = "/" })
  for group in (digits .. "=="):gmatch "...." do
    local bits, count = 0, 3
    for i = 1, 4 do
      local digit = DIGITS:find(group:sub(i, i), 1, true)
      count = digit and count or count - 1
      bits = bits * 64 + (digit or 1) - 1
    end
    out[#out + 1] = string.char(math.floor(bits / 65536),
      math.floor(bits / 256) % 256, bits % 256):sub(1, count)
  end
  return table.concat(out)
end

return base64
