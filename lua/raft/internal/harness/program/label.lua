-- SPDX-License-Identifier: MIT
--
-- label.lua - describes a program's message in one short line, for reports.

local json = require "raft.internal.support.json"
local ordered = require "raft.ordered"
local shorten = require "raft.internal.support.shorten"

local label = {}

local VALUE_MAX, LINE_MAX = 40, 240 -- bytes

local function text_of(name, value)
  if type(value) == "boolean" then
    return value and "yes" or "no"
  elseif name == "entries" and type(value) == "table" then
    return tostring(#value)
  end
  local ok, text = pcall(json.encode, value)
  return shorten.keep_first(ok and text or "?", VALUE_MAX)
end

--- Returns the type of a message. A child's message need not have one.
---@param message table
---@return string
function label.kind(message)
  if type(message.type) == "string" then
    return message.type
  end
  return "message"
end

--- Returns a line such as "append commit=3 entries=2 term=4".
---@param message table
---@return string
function label.of(message)
  local kind = label.kind(message)
  local parts = { (kind:gsub("%s", "_")) }
  for name, value in ordered.pairs(message) do
    if name ~= "type" or value ~= kind then
      parts[#parts + 1] = tostring(name) .. "=" .. text_of(name, value)
    end
  end
  return shorten.keep_first(table.concat(parts, " "), LINE_MAX)
end

--- Returns a line such as 'add {"type":"add","delta":3}'.
---@param kind string
---@param text string the message as JSON
---@return string
function label.of_json(kind, text)
  return shorten.keep_first(kind:gsub("%s", "_") .. " " .. text, LINE_MAX)
end

return label
