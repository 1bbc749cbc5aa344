-- SPDX-License-Identifier: MIT
--
-- error_text.lua - converts the value that a machine raised to text.
--
-- The client that proposed the command receives this text. It is the same on
-- every member and every Lua version: keys are sorted, numbers have one format,
-- and functions and tables are not shown by their memory address.

local getmetatable, ipairs, next = debug.getmetatable, ipairs, next
local rawget, type = rawget, type
local math_type = rawget(math, "type")
local string_byte, string_find = string.byte, string.find
local string_format, string_gsub = string.format, string.gsub
local table_concat, table_sort = table.concat, table.sort

local machine_error = {}

local DEPTH = 4 -- levels of nested tables; deeper ones are shown as {...}
local VALUES = 64 -- maximum number of table entries in one message
-- Lua 5.5 raises this text in place of nil.
local RAISED_NIL = select(2, pcall(error))

local write

local function before(a, b)
  if type(a) ~= type(b) then
    return type(a) == "number"
  end
  return a < b
end

-- Returns the sorted number and string keys, and whether those are all keys.
local function keys_of(value)
  local keys, whole = {}, true
  for key in next, value do
    if type(key) == "number" or type(key) == "string" then
      keys[#keys + 1] = key
    else
      whole = false
    end
  end
  table_sort(keys, before)
  return keys, whole
end

local function write_table(value, depth, budget)
  if depth > DEPTH then
    return "{...}"
  end
  local parts, position = {}, 1
  local keys, whole = keys_of(value)
  for _, key in ipairs(keys) do
    budget[1] = budget[1] - 1
    if budget[1] < 0 then
      whole = false
      break
    end
    local text = write(rawget(value, key), depth, budget)
    if key == position then
      position = position + 1
    elseif type(key) == "string" and string_find(key, "^[%a_][%w_]*$") then
      text = key .. "=" .. text
    else
      text = "[" .. write(key, depth, budget) .. "]=" .. text
    end
    parts[#parts + 1] = text
  end
  if not whole then
    parts[#parts + 1] = "..."
  end
  return "{" .. table_concat(parts, ", ") .. "}"
end

function write(value, depth, budget)
  local kind = type(value)
  if kind == "string" then
    return '"' .. string_gsub(value, "[%c\"\\]", function (char)
      return string_format("\\%03d", string_byte(char))
    end) .. '"'
  elseif kind == "table" then
    return write_table(value, depth + 1, budget)
  elseif kind == "number" then
    if math_type and math_type(value) == "integer" then
      return string_format("%d", value)
    end
    local whole = value % 1 == 0 and value > -1e15 and value < 1e15
    return string_format(whole and "%.0f" or "%.17g", value)
  elseif kind == "boolean" then
    return value and "true" or "false"
  end
  return budget.names and budget.names[value] or kind
end

--- Formats an error value, for example as '{code="sold_out", left=0}'. A string
--- is returned unchanged, and a table's __tostring is used if it has one.
---@param value any the argument of error()
---@param tostring fun(value: any): string the tostring that the machine sees
function machine_error.text(value, tostring)
  if type(value) == "string" then
    return value == RAISED_NIL and "nil" or value
  end
  local meta = getmetatable(value)
  if type(value) == "table" and type(meta) == "table"
     and rawget(meta, "__tostring") ~= nil then
    return tostring(value)
  end
  return write(value, 0, { VALUES })
end

--- Formats a value for a test's report. No machine can store this text.
---@param value any
---@param null userdata
---@return string
function machine_error.show(value, null)
  return write(value, 1, { VALUES - 1, names = { [null] = "raft.null" } })
end

return machine_error
