-- SPDX-License-Identifier: MIT
--
-- number.lua - converts numbers to text and back with a decimal point, also in
-- a program whose locale has a decimal comma.
--
-- string.format and, on some Lua versions, tonumber use the locale of the
-- process, which the host program controls.

local number = {}

-- Returns the decimal separator of the current locale, such as "," in de_DE.
local function decimal_point()
  return (("%.1f"):format(0.5):match "^0(.-)5$")
end

local function with_point(text)
  local point = decimal_point()
  if point == "." then
    return text
  end
  local first, last = text:find(point, 1, true)
  return first and text:sub(1, first - 1) .. "." .. text:sub(last + 1) or text
end

--- Parses a number such as "2.5", regardless of the locale.
---@param text string
---@return number? value nil if the text is not a number
function number.parse(text)
  local value = tonumber(text)
  if value == nil and text:find(".", 1, true) then
    value = tonumber((text:gsub("%.", decimal_point(), 1)))
  end
  return value
end

--- Formats a number with 15 significant digits, or with 16 or 17 if they are
-- needed to read the same value back.
---@param value number finite
---@return string
function number.text(value)
  for _, format in ipairs { "%.15g", "%.16g" } do
    local text = format:format(value)
    if tonumber(text) == value then
      return with_point(text)
    end
  end
  return with_point(("%.17g"):format(value))
end

return number
