-- SPDX-License-Identifier: MIT
--
-- patterns.lua - string.find, gmatch, gsub and match with limits on recursion.
--
-- A machine could crash the process by overflowing the C stack. Lua 5.1
-- recurses without limit on pattern items, and LuaJIT on gsub callbacks that
-- call gsub. Other Lua versions have their own limits and need no wrappers.
-- Matching time is not limited here; the member reports slow commands.
-- Do not move code in this file. Its line numbers appear in error messages,
-- which machines may store (see CHUNK_NAMES in machine.lua).

-- luacheck: read globals jit

local pattern = {}

local error, select, type, xpcall = error, select, type, xpcall
local real_gsub = string.gsub
local is_jit = type(jit) == "table"

local ITEMS_MAX = 200 -- special characters per pattern; each one may recurse
local NESTED_MAX = 150 -- nested gsub calls; each uses about 10 KiB of C stack

local function check_items(value)
  if type(value) == "string" and #value > ITEMS_MAX
     and select(2, real_gsub(value, "[%%()?*+-]", "")) > ITEMS_MAX then
    error("pattern too complex", 3)
  end
end

local function bound_items(content)
  for _, name in ipairs { "find", "gmatch", "gsub", "match" } do
    local fn = content[name]
    content[name] = function(subject, items, third, fourth)
      if not (name == "find" and fourth) then
        check_items(items)
      end
      if name == "gmatch" then
        return fn(subject, items)
      elseif third == nil and fourth == nil then
        return fn(subject, items)
      end
      return fn(subject, items, third, fourth)
    end
  end
end

local function bound_nesting(content, host)
  local depth = 0

  local function left(ok, ...)
    depth = depth - 1
    if not ok then
      host.caught((...))
      error((...), 0)
    end
    return ...
  end

  function content.gsub(subject, items, replacement, count)
    local kind = type(replacement)
    if kind ~= "function" and kind ~= "table" then
      return real_gsub(subject, items, replacement, count)
    elseif depth >= NESTED_MAX then
      host.exhausted("C stack overflow")
    end
    depth = depth + 1
    return left(xpcall(real_gsub, host.handler, subject, items, replacement,
      count))
  end
end

--- Replaces the functions that need a limit in 'content', the sandbox's string
-- library. 'host' has the functions from bindings/machine/host.c.
function pattern.bound(content, host)
  if is_jit then
    bound_nesting(content, host)
  elseif _VERSION == "Lua 5.1" then
    bound_items(content)
  end
end

return pattern
