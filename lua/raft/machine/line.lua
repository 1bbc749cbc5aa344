-- SPDX-License-Identifier: MIT
--
-- line.lua - turns a typed line into a value: book A3 "Ann Lee" {"paid": true}
--
-- luaraft dev and luaraft play both read their calls with it.

local json = require "raft.internal.support.json"

local line = {}

--- raft.kv is a plain machine, but its names are known.
---@type raft.machine.Description
line.KV = { command = {}, query = {}, has_commands = true, invariants = 0,
  own_invariants = 0 }
for noun, calls in pairs {
  command = { "set key value", "delete key", "cas key old new",
    "append key text", "add key number" },
  query = { "get key", "size", "keys after count" },
} do
  for i, call in ipairs(calls) do
    line.KV[noun][i] = { name = call:match "%S+", parameters = {} }
    for name in call:gmatch " (%S+)" do
      table.insert(line.KV[noun][i].parameters, name)
    end
  end
end

--- What a sign before a line makes of it.
line.NOUNS = { ["!"] = "command", ["?"] = "query" }

---@param handlers raft.machine.Description
---@param name any
---@param only string? "command" or "query"
---@return string? noun "command" or "query"
---@return raft.machine.Handler?
function line.find_handler(handlers, name, only)
  for _, noun in ipairs { "command", "query" } do
    for _, handler in ipairs(handlers[noun]) do
      if handler.name == name and noun == (only or noun) then
        return noun, handler
      end
    end
  end
end

--- Returns how a handler is called: "book SEAT NAME".
---@param handler raft.machine.Handler
---@return string
function line.usage(handler)
  local parameters = table.concat(handler.parameters, " "):upper()
  return (handler.name .. " " .. parameters):match "^(.-) ?$"
end

-- Reads the shortest JSON text that is followed by a space, or by the end.
---@param text string
---@return string? rest nil: there is no such text
---@return any value or the error message
local function take_json(text)
  for after in (text .. " "):gmatch '["%]}]()%s' do
    ---@cast after any a position
    local ok, value = json.decode(text:sub(1, after - 1))
    if ok then
      return text:sub(after), value
    end
  end
  return nil, select(2, json.decode(text))
end

-- Returns what a word means as a declared type, or nil to read it as usual.
---@param word string
---@param wanted raft.arguments.Type
local function read_as(word, wanted)
  if word == "null" and (wanted.is_optional or wanted.is_nullable) then
    return nil
  elseif wanted.kind == "text" then
    return word
  elseif wanted.kind == "whole" or wanted.kind == "number" then
    local ok, number = json.decode((word:gsub("^(%-?)0+(%d)", "%1%2")))
    return ok and number or nil
  end
  for _, choice in ipairs(wanted.choices or {}) do
    if choice == word then
      return word
    end
  end
end

---@param text string begins with a word
---@param wanted raft.arguments.Type?
---@return string? rest nil: the word is wrong
---@return any value or the error message
local function take(text, wanted)
  if text:find '^["%[{]' then
    return take_json(text)
  elseif text:find "^'" then
    local quoted, rest = text:match "^'([^']*)'(.*)$"
    return rest, quoted or ("expected a second ' after " .. text)
  end
  local word, rest = text:match "^(%S+)(.*)$"
  local typed = wanted and read_as(word, wanted)
  if typed then
    return rest, typed
  end
  local value, message = json.read_word(word)
  if message then
    return nil, message
  end
  return rest, value
end

--- Returns the handler's name in a line, on which the types of its other words
--- depend.
---@param text string without spaces at its ends
---@return any name
function line.name(text)
  local rest, first = take(text)
  if rest == "" and type(first) == "table" then
    return first[1]
  elseif rest == "" and first ~= text then
    return nil -- the line is a value, and no list
  end
  return rest and first
end

--- Returns the list of a line's words. A line that is one JSON value stands for
--- that value, because a plain machine may want no list.
---@param text string without spaces at its ends
---@param types raft.arguments.Type[]? of the words after the first
---@return true?
---@return any value on failure: the error message
function line.parse(text, types)
  local list, rest = {}, text
  while rest ~= "" do
    local after, value = take(rest, types and types[#list])
    if not after then
      return nil, value
    end
    list[#list + 1], rest = value, after:match "^%s*(.*)$"
  end
  if #list == 1 and list[1] ~= text then
    return true, list[1]
  end
  return true, list
end

return line
