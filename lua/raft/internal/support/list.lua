-- SPDX-License-Identifier: MIT
--
-- list.lua - parses a list that a user wrote: the text of an option, or a Lua
-- table.
--
-- If one item is invalid, the whole list is refused. Skipping the item would be
-- dangerous: in a membership change, it would remove a member from the cluster.

local messages = require "raft.internal.support.messages"

local list = {}

---@class raft.support.list.Kind
---@field noun string what the items are: "members"
---@field example string a valid list: "1,2,4=host:port"
---@field has_options boolean? the table may also contain options with names

-- Splits a text at commas, semicolons and white space; "1 = host:port" is one
-- item. Empty items are kept, so that the parser of the items refuses them.
local function parts_of_text(text)
  -- Runs of white space shrink first, or the search would take quadratic time.
  local plain = text:gsub("%s+", " "):gsub(" ?= ?", "="):gsub("^ ", "")
    :gsub(" $", ""):gsub(" ?[,;] ?", ","):gsub(" ", ",")
  local parts = {}
  for part in (plain .. ","):gmatch("([^,]*),") do
    parts[#parts + 1] = part
  end
  return parts
end

-- Returns the items of a table. A nil item is refused, because it may come from
-- a misspelt variable and Lua's # could silently end the list there.
local function parts_of_table(source, kind)
  local parts, count, last = {}, 0, 0
  for key in pairs(source) do
    if type(key) == "number" and key >= 1 and key % 1 == 0 then
      count, last = count + 1, math.max(last, key)
    elseif type(key) == "number" or not kind.has_options then
      return messages.expected(kind.noun .. " numbered from 1", key)
    end
  end
  if count ~= last then
    return nil, ("expected %s without holes, got %d up to number %.0f"):format(
      kind.noun, count, last)
  end
  for i = 1, count do
    parts[i] = source[i]
  end
  return parts
end

-- Adds the whole list and an example to the message about one item:
-- 'expected a member id, got "2-3", in "1,2-3"; example: 1,2,4=host:port'
local function explain(message, text, count, kind)
  if count > 1 then
    message = ("%s, in %s"):format(message,
      (messages.describe(text):gsub("^the string ", "")))
  end
  return message:find(kind.example, 1, true) and message
    or ("%s; example: %s"):format(message, kind.example)
end

-- The default parser: any text that is not empty.
local function read_word(item)
  if item == "" then
    return messages.expected("a word", item)
  end
  return item
end

--- Converts a list given as text or as a table to an array of parsed items.
---@param source string|table "1, 2", "1 2", "1;2" or { 1, 2 }
---@param kind raft.support.list.Kind
---@param parse? fun(item: any): any, string? parses an item; returns nil and
--- a message if it is invalid; default: accepts any text that is not empty
---@return table? items in the given order
---@return string? message
function list.read(source, kind, parse)
  local is_text = type(source) == "string"
  if not is_text and type(source) ~= "table" then
    return messages.expected(("%s such as %s"):format(kind.noun, kind.example),
      source)
  end
  local parts, problem
  if is_text then
    parts = parts_of_text(source)
  else
    parts, problem = parts_of_table(source, kind)
  end
  local items = {}
  for i, part in ipairs(parts or {}) do
    local item, message = (parse or read_word)(part)
    if item == nil then
      return nil, is_text and explain(message, source, #parts, kind) or message
    end
    items[i] = item
  end
  return parts and items, problem
end

--- Returns the words of a text as a set.
---@param words string separated by white space
---@return table<string, boolean>
function list.set_of(words)
  local set = {}
  for word in words:gmatch "%S+" do
    set[word] = true
  end
  return set
end

return list
