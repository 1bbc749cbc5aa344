-- SPDX-License-Identifier: MIT
--
-- text.lua - writes the shown form of a value (shown.lua) as JSON.
--
-- Unlike raft.internal.support.json it writes the number key 17 as "[17]", so
-- that it differs from the string "17", and it can indent.

local json = require "raft.internal.support.json"
local ordered = require "raft.ordered"
local path = require "raft.internal.member.state.path"
local shown = require "raft.internal.member.state.shown"

local text = {}

local IS_MARK = { [shown.MORE] = true, [shown.REST] = true,
  [shown.IS_LIST] = true }

local function is_list(value, keys)
  if #keys == 0 then
    return getmetatable(value) == nil
  end
  return keys[1] == 1 and keys[#keys] == #keys
end

-- Most strings need no escape, and an export has millions of them.
local function scalar(value)
  if type(value) == "string" and not value:find '[^ !#-Z^-~]' then
    return '"' .. value .. '"'
  end
  return json.encode(value)
end

-- Returns what precedes a value.
local function label(key, in_list, margin)
  if in_list then
    return ""
  elseif type(key) == "string" then
    return scalar(key) .. (margin and ": " or ":")
  end
  return '"' .. path.bracketed(key) .. (margin and '": ' or '":')
end

local last_keys = {} -- the records of a collection mostly have the same

local function has_last_keys(value)
  for _, key in ipairs(last_keys) do
    if value[key] == nil then
      return false
    end
  end
  return ordered.count(value) == #last_keys
end

-- Returns the keys in the order in which they are written.
local function keys_of(value)
  if has_last_keys(value) then
    return last_keys
  end
  local keys = ordered.keys(value)
  if value[shown.MORE] or value[shown.REST] then
    for i = #keys, 1, -1 do
      if IS_MARK[keys[i]] then
        table.remove(keys, i)
      end
    end
    if value[shown.MORE] then
      keys[#keys + 1] = shown.MORE
    end
  end
  last_keys = keys
  return keys
end

---@param value any
---@param margin string? the indentation of this line; nil: writes one line
---@return string? text nil: the value goes on in a later page
local function write(value, margin)
  if type(value) ~= "table" then
    return scalar(value)
  elseif value[shown.REST] then
    return nil
  end
  local keys, parts, inner = keys_of(value), {}, margin and margin .. "  "
  local in_list, size = is_list(value, keys), 0
  local open, close = in_list and "[" or "{", in_list and "]" or "}"
  for i, key in ipairs(keys) do
    local part = write(value[key], inner)
    if not part then
      return nil
    end
    parts[i] = label(key, in_list, margin) .. part
    if key ~= shown.MORE then
      size = size + #parts[i] + 2
    end
  end
  if not margin then
    return open .. table.concat(parts, ",") .. close
  elseif size <= shown.WIDTH then
    return open .. table.concat(parts, ", ") .. close
  end
  return open .. "\n" .. inner .. table.concat(parts, ",\n" .. inner) .. "\n"
    .. margin .. close
end

---@class raft.state.Printer
---@field rest fun(number: integer): table fetches a later page
---@field out fun(text: string) gets many small pieces

-- Calls fn(key, value) for the pairs of a table, on all its pages.
local function each_pair(printer, page, fn)
  while page do
    for _, key in ipairs(keys_of(page)) do
      fn(key, page[key])
    end
    page = page[shown.REST] and printer.rest(page[shown.REST])
  end
end

local function print_value(printer, value, margin)
  local whole = write(value, margin)
  if whole then
    printer.out(whole)
    return
  end
  local in_list, inner = value[shown.IS_LIST], margin and margin .. "  "
  if in_list == nil then
    in_list = is_list(value, keys_of(value))
  end
  local before, line_end = in_list and "[" or "{", margin and "\n" or ""
  each_pair(printer, value, function(key, item)
    printer.out(before .. line_end)
    printer.out((inner or "") .. label(key, in_list, margin))
    print_value(printer, item, inner)
    before = ","
  end)
  printer.out(line_end .. (margin or "") .. (in_list and "]" or "}"))
end

--- Returns one line of JSON.
---@param value any
---@return string
function text.line(value)
  return assert(write(value, nil))
end

--- Prints JSON in which long tables are indented.
---@param printer raft.state.Printer
---@param value any the first page
function text.print(printer, value)
  print_value(printer, value, "")
  printer.out "\n"
end

--- Prints each item of a list as one line of JSON.
---@param printer raft.state.Printer
---@param list table the first page
function text.print_lines(printer, list)
  each_pair(printer, list, function(_, item)
    print_value(printer, item, nil)
    printer.out "\n"
  end)
end

return text
