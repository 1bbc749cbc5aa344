-- SPDX-License-Identifier: MIT
--
-- units.lua - reads durations such as "1.5s" and sizes such as "64MiB".
--
-- Flags, options and the commands of services all use this reader. It is part
-- of the service library because a machine version stores only those files. It
-- also runs outside the sandbox, so it requires nothing, and does not depend on
-- the locale.

local units = {}

local LENGTH_MAX = 40

--- A client's bare number from 1 to this is not taken for microseconds.
units.BARE_MAX = 999999

--- Microseconds by unit.
units.DURATIONS = { us = 1, ms = 1e3, s = 1e6, min = 6e7, h = 36e8, d = 864e8 }

--- Bytes by unit.
units.SIZES = { B = 1, KiB = 1024, MiB = 1048576, GiB = 1073741824,
  TiB = 1099511627776 }

--- Converts a number with a unit to a whole number of the smallest unit.
---@param text any
---@param factors table<string, number> units.DURATIONS or units.SIZES
---@return integer? number nil: 'text' is not of that form
function units.read(text, factors)
  if type(text) ~= "string" or #text > LENGTH_MAX then
    return nil
  end
  local whole, fraction, unit = text:match "^(%d+)%.?(%d*) ?(%a+)$"
  if not (unit and factors[unit]) then
    return nil
  end
  local digits = whole
  if fraction ~= "" then
    digits = whole .. fraction .. "e-" .. #fraction
  end
  -- A product of integers could wrap around.
  return math.floor((tonumber(digits) + 0.0) * factors[unit] + 0.5)
end

--- Returns why a client's number is refused as a duration. Tests that repeat
--- saved calls know that refusal by this text.
---@param number number
---@return string
function units.missing_unit(number)
  return ('expected a duration with a unit, such as "30s" or "500ms", got'
    .. " %.14g; if that is the handler's own number, which only equals an"
    .. " argument, declare the arguments"):format(number)
end

return units
