-- SPDX-License-Identifier: MIT
--
-- parameters.lua - counts the parameters of a function, with the same result on
-- every Lua. The service library gets this from semantics 10 on.

local parameters = {}

local byte, dump, getinfo = string.byte, string.dump, debug.getinfo

-- Lua 5.1 tells the number only in a function's bytecode (ldump.c). There the
-- header of 12 bytes is followed by the length and the bytes of the chunk's
-- name, two line numbers, and the counts of upvalues and of parameters.
local function read_bytecode(fn, source)
  local code = dump(fn)
  local int_bytes, size_bytes = byte(code, 8, 9)
  local at = 12 + size_bytes + #source + 1 + 2 * int_bytes + 2
  local count, vararg_flags = byte(code, at, at + 1)
  return count, vararg_flags ~= 0
end

--- Returns how many arguments a function can use, 'self' among them.
---@param fn any
---@return number count math.huge if it takes '...', or is no Lua function
function parameters.count(fn)
  local info = type(fn) == "function" and getinfo(fn, "Su")
  if not info or info.what == "C" then
    return math.huge
  end
  local count, is_vararg = info.nparams, info.isvararg
  if not count then
    count, is_vararg = read_bytecode(fn, info.source)
  end
  return is_vararg and math.huge or count
end

return parameters
