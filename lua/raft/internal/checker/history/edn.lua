-- SPDX-License-Identifier: MIT
--
-- edn.lua - reads and writes the part of EDN that histories use. Reading is in
-- C (core/history/edn.c).

local core = require "raft.core"
local number = require "raft.internal.support.number"
local ordered = require "raft.ordered"

local edn = {}

local NIL = core.null -- stands for nil in an array or map

--- Parses a single EDN value. A keyword or symbol becomes a string without its
--- colon, a map becomes a table, and a vector, list or set an array.
---@param text string
---@return any value
---@return string? message
function edn.read(text)
  local ok, value = core.parse(text, "edn")
  if not ok then
    return nil, value
  end
  return value
end

-- ---- writing --------------------------------------------------------------

local function quoted(text)
  return '"' .. text:gsub('[\\"\n\r\t]', function (char)
    return ({ ["\n"] = "\\n", ["\r"] = "\\r", ["\t"] = "\\t" })[char]
      or ("\\" .. char)
  end) .. '"'
end

--- Writes a name as a keyword, or as a string if no keyword can hold it.
---@param name string
---@return string
function edn.name(name)
  return name:find '^[^%c ,;"()%[%]{}\\@^`~]+$' and ":" .. name or quoted(name)
end

--- Converts a Lua value to EDN. Tables become vectors or maps, as in JSON.
---@param value any
---@return string
function edn.write(value)
  local kind = type(value)
  if value == nil or value == NIL then
    return "nil"
  elseif kind == "string" then
    return quoted(value)
  elseif kind == "number" then
    return value % 1 == 0 and math.abs(value) < 2 ^ 63
      and ("%d"):format(value) or number.text(value)
  elseif kind ~= "table" then
    return tostring(value)
  end
  local parts = {}
  local keys = ordered.keys(value)
  for i, key in ipairs(keys) do
    local item = edn.write(value[key])
    parts[i] = #keys == #value and item or edn.write(key) .. " " .. item
  end
  local body = table.concat(parts, " ")
  return #keys == #value and "[" .. body .. "]" or "{" .. body .. "}"
end

return edn
