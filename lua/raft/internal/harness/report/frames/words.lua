-- SPDX-License-Identifier: MIT
--
-- words.lua - values, lists and ranges as they appear in the texts of a
-- playback.

local address = require "raft.internal.support.address"
local core = require "raft.core"
local json = require "raft.internal.support.json"
local ordered = require "raft.ordered"
local printable = require "raft.internal.support.printable"
local shorten = require "raft.internal.support.shorten"

local words = {}

local TEXT_MAX = 60 -- bytes

--- Returns a value as a short text: { "set", "x", 1 } becomes "set x 1".
---@param value any
---@return string
function words.value(value)
  local text = json.encode(value)
  if type(value) == "table" and type(value[1]) == "string"
     and text:sub(1, 1) == "[" then
    local parts = {}
    for i, part in ipairs(value) do
      parts[i] = type(part) == "string" and part:find "^[%a_][%w_/.:-]*$"
        and part or json.encode(part)
    end
    text = table.concat(parts, " ")
  end
  return #text > TEXT_MAX and shorten.keep_first(text, TEXT_MAX) .. "…" or text
end

local function decode(item)
  return core.decode((item.value:gsub("..", function(digits)
    return string.char(tonumber(digits, 16))
  end)))
end

--- Returns the value in an item of a step (core/sim/trace/steps.h) as a text.
---@param item { value: string, size: integer }
---@param is_program boolean? then a body is named by its type
---@return string
function words.encoded(item, is_program)
  if item.size == 0 then
    return "null"
  end
  local ok, value = decode(item)
  if ok and is_program and type(value) == "table" and value.type then
    local text = words.value { value.type }
    value.type, value.has_member_ids = nil, nil -- see maelstrom/topology.lua
    for name, field in ordered.pairs(value) do
      text = ("%s %s=%s"):format(text, tostring(name), words.value(field))
    end
    return text
  end
  return ok and words.value(value) or ("(%d bytes)"):format(item.size)
end

--- Returns the error message in an item of a step.
---@param item { value: string, size: integer }
---@return string
function words.error(item)
  local ok, value = decode(item)
  if ok and type(value) == "string" then
    return printable.text(value)
  end
  return words.encoded(item) -- too long
end

--- Joins texts or numbers: "1, 2 and 3".
---@param list (string|integer)[]
---@return string
function words.list(list)
  if #list < 2 then
    return tostring(list[1] or "none")
  end
  return table.concat(list, ", ", 1, #list - 1) .. " and " .. list[#list]
end

--- Returns "entry 3" or "entries 3 to 5".
---@param first integer
---@param last integer
---@return string
function words.entries(first, last)
  return first >= last and ("entry %d"):format(last)
    or ("entries %d %s %d"):format(first, last == first + 1 and "and" or "to",
      last)
end

--- Lists the members in a set of bits, without the clients (bit 0).
---@param bits integer
---@return integer[]
function words.ids(bits)
  local ids = {}
  for id = 1, address.PROGRAM_MEMBERS_MAX do
    ids[#ids + 1] = math.floor(bits / 2 ^ id) % 2 == 1 and id or nil
  end
  return ids
end

return words
