-- SPDX-License-Identifier: MIT
--
-- words.lua - writes the values and calls of a story. Each result is short, and
-- is valid UTF-8 without control characters.

local core = require "raft.core"
local json = require "raft.internal.support.json"
local ordered = require "raft.ordered"
local path = require "raft.internal.member.state.path"
local printable = require "raft.internal.support.printable"
local shorten = require "raft.internal.support.shorten"

local words = {}

local STRING_BYTES, VALUE_BYTES, MESSAGE_BYTES = 40, 80, 200
local NAME = "^[A-Za-z_][A-Za-z0-9_]*$"

local function cut(text, bytes)
  return #text > bytes and shorten.keep_first(text, bytes) .. "..." or text
end

--- Writes free text, such as an error.
---@param text any
---@return string
function words.message(text)
  return printable.line(cut(tostring(text), MESSAGE_BYTES))
end

local function is_name(key)
  return type(key) == "string" and #key <= STRING_BYTES and key:find(NAME)
end

-- Returns the text of a table's first pairs, which has about 'room' bytes.
local function pairs_text(value, room)
  local keys, parts = ordered.keys(value), {}
  local is_list = keys[1] == 1 and keys[#keys] == #keys
    or not keys[1] and not getmetatable(value)
  for i, key in ipairs(keys) do
    if room <= 0 then
      parts[i] = ("... %d more"):format(#keys - i + 1)
      break
    end
    local label = is_list and ""
      or (is_name(key) and key or words.value(key)) .. ": "
    parts[i] = label .. words.value(value[key], room - #label - 2)
    room = room - #parts[i] - 2
  end
  return (is_list and "[%s]" or "{%s}"):format(table.concat(parts, ", "))
end

--- Writes a decoded value, such as {seat: 118, state: "held"}.
---@param value any
---@param room integer? in bytes
---@return string
function words.value(value, room)
  if value == nil or value == core.null then
    return "null"
  elseif type(value) == "table" then
    return pairs_text(value, room or VALUE_BYTES)
  elseif type(value) == "string" then
    return path.bracketed(cut(value, STRING_BYTES)):sub(2, -2)
  elseif value ~= value then
    return "nan"
  elseif value == math.huge or value == -math.huge then
    return tostring(value)
  end
  return json.encode(value)
end

--- Writes a name or an argument: a string that is one word needs no quotes.
---@param value any
---@return string
function words.word(value)
  if type(value) == "string" and #value <= STRING_BYTES
     and value:find "^[A-Za-z_][A-Za-z0-9_.-]*$"
     and value ~= "true" and value ~= "false" and value ~= "null" then
    return value
  end
  return words.value(value)
end

--- Writes a command or a query, such as: hold 118
---@param call any
---@return string
function words.call(call)
  if type(call) ~= "table" or type(call[1]) ~= "string" then
    return words.value(call)
  end
  local parts = {}
  for key in pairs(call) do -- a nil among the arguments leaves a hole
    if type(key) == "number" and key <= MESSAGE_BYTES then
      for at = #parts + 1, key do
        parts[at] = words.word(call[at])
      end
    end
  end
  return cut(table.concat(parts, " "), MESSAGE_BYTES)
end

-- The shown form (shown.lua) has an unusual key in brackets already: "[1.5]".
local function key_text(key, is_shown)
  if is_shown and type(key) == "string" and key:sub(1, 1) == "[" then
    return cut(key:sub(2, -2), STRING_BYTES)
  end
  return words.value(key)
end

--- Writes a timer, such as: expire(1)
---@param kind string
---@param key any false or nil: it has none
---@param is_shown boolean? the key has the shown form
---@return string
function words.timer(kind, key, is_shown)
  return words.word(kind)
    .. (key and "(" .. key_text(key, is_shown) .. ")" or "")
end

--- Adds a key to a path, such as: orders[1].state
---@param place string "" for the whole state
---@param key any
---@param is_shown boolean? the key has the shown form
---@return string
function words.path(place, key, is_shown)
  if not is_name(key) then
    return ("%s[%s]"):format(place, key_text(key, is_shown))
  end
  return place == "" and key or place .. "." .. key
end

return words
