-- SPDX-License-Identifier: MIT
--
-- values.lua - converts the values in commands to and from text, for services
-- that store only text.
--
--   value     stored as
--   7, 0.5    7, 0.5
--   true      true
--   "a b"     a b
--   "007"     007
--   "7"       "7"     the quotes tell it from the number
--
-- A string is quoted if it could otherwise be read back as a different value.
-- That applies if it looks like a JSON number or boolean, is empty, or has
-- quotes or white space at its ends. Nothing inside the quotes is escaped.

local json = require "raft.internal.support.json"
local messages = require "raft.internal.support.messages"
local number = require "raft.internal.support.number"

local values = {}

local WORDS = { ["true"] = true, ["false"] = false }

-- Parses a number in JSON syntax. Returns nil for any other text.
local function number_of(text)
  local whole, rest = text:match "^%-?(%d+)(.*)$"
  if not whole or whole:find "^0%d" then
    return nil
  end
  local exponent = rest:gsub("^%.%d+", "")
  if exponent == "" or exponent:find "^[eE][+-]?%d+$" then
    return number.parse(text)
  end
end

local function needs_quotes(text)
  return text == "" or WORDS[text] ~= nil or number_of(text) ~= nil
    or text:find '^["%s]' ~= nil or text:find '["%s]$' ~= nil
end

--- Returns a command's 'value' as a string. Tables and nil cannot be encoded,
--- and end the run with the result "not applicable".
---@param value string|number|boolean
---@return string
function values.encode(value)
  local kind = type(value)
  if kind == "string" then
    return needs_quotes(value) and '"' .. value .. '"' or value
  elseif kind == "boolean" or kind == "number" and value - value == 0 then
    return json.encode(value)
  end
  error({ not_applicable = ("the driver stores strings, finite numbers and"
    .. " booleans, got %s"):format(messages.describe(value)) }, 0)
end

--- Returns the value for a 'text' from values.encode.
---@param text string
---@return string|number|boolean
function values.decode(text)
  local quoted = text:match '^"(.*)"$'
  if quoted then
    return quoted
  elseif WORDS[text] ~= nil then
    return WORDS[text]
  end
  return number_of(text) or text
end

--- Returns a command's 'key' as a string. A string stays as it is, so "7" and 7
--- are the same key.
---@param key string|number
---@return string
function values.key(key)
  return type(key) == "string" and key or values.encode(key)
end

local CHANGES = {
  set = function(old, new)
    return old, values.encode(new)
  end,
  cas = function(old, expected, new)
    return old == expected, old == expected and values.encode(new) or nil
  end,
  add = function(old, amount)
    return (old or 0) + amount, values.encode((old or 0) + amount)
  end,
  append = function(old, text)
    local new = (old or "") .. text
    return #new, values.encode(new)
  end,
}

--- Returns whether values.change knows a command.
---@param command table such as { "add", "x", 1 }
---@return boolean
function values.is_change(command)
  return CHANGES[command[1]] ~= nil
end

--- Computes set, cas, add or append as raft.kv does, for a driver that reads a
--- key and writes it back atomically.
---@param command table such as { "add", "x", 1 }
---@param old any the value of the key
---@return any result the answer to the command
---@return string? text what to store, or nil if the key stays as it is
function values.change(command, old)
  return CHANGES[command[1]](old, command[3], command[4])
end

return values
