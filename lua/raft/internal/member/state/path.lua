-- SPDX-License-Identifier: MIT
--
-- path.lua - paths into a state, such as orders.17 or hosts["a.example"].
--
-- A parsed path is a list of steps. A step is the list of the keys that it may
-- stand for, in order of preference: the step of .17 is { 17, "17" }.
--
-- This module also runs in the Lua state of a machine.

local number = require "raft.internal.support.number"
local printable = require "raft.internal.support.printable"

local path = {}

---@alias raft.state.Step any[]

local WORDS = { ["true"] = true, ["false"] = false }
local ESCAPES = { ['"'] = '\\"', ["\\"] = "\\\\", ["\t"] = "\\x09",
  ["\n"] = "\\x0A" }

-- Returns the whole number that is written exactly so, or nil.
local function whole_of(word)
  if word == "0" or word:find "^%-?[1-9]%d*$" then
    return tonumber(word)
  end
  return nil
end

-- Reads the string whose opening quote is at 'at'.
---@return string? key nil: it is malformed
---@return integer after the position behind the closing quote
local function read_quoted(text, at)
  local parts = {}
  at = at + 1
  while text:sub(at, at) ~= '"' do
    local part = text:match('^[^"\\]+', at)
    local hex = text:match("^\\x(%x%x)", at)
    if part then
      at = at + #part
    elseif hex then
      part, at = string.char(tonumber(hex, 16)), at + 4
    elseif text:find('^\\["\\]', at) then
      part, at = text:sub(at + 1, at + 1), at + 2
    else
      return nil, at
    end
    parts[#parts + 1] = part
  end
  return table.concat(parts), at + 1
end

---@return raft.state.Step? step nil: it is malformed
---@return integer after
local function read_brackets(text, at)
  local key, after
  if text:sub(at + 1, at + 1) == '"' then
    key, after = read_quoted(text, at + 1)
  else
    local word = text:match("^[^%]]*", at + 1)
    key, after = WORDS[word], at + 1 + #word
    if key == nil then
      key = whole_of(word) or number.parse(word)
    end
  end
  if key == nil or text:sub(after, after) ~= "]" then
    return nil, at
  end
  return { key }, after + 1
end

---@return raft.state.Step? step nil: it is malformed
---@return integer after
local function read_step(text, at)
  if text:sub(at, at) == "." then
    at = at + 1
  elseif at > 1 and text:sub(at, at) ~= "[" then
    return nil, at
  end
  if text:sub(at, at) == "[" then
    return read_brackets(text, at)
  elseif text:sub(at, at) == '"' then
    local key, after = read_quoted(text, at)
    return key and { key }, after
  end
  local word = text:match("^[^.%[]+", at)
  if not word then
    return nil, at
  elseif whole_of(word) then
    return { whole_of(word), word }, at + #word
  end
  return { word }, at + #word
end

--- Parses a path.
---@param text string|any[]|nil a text, or a list of exact keys. nil, "" and
--- "." stand for the whole state.
---@return raft.state.Step[]? steps
---@return string? message
function path.parse(text)
  local steps = {}
  if type(text) == "table" then
    for i, key in ipairs(text) do
      if type(key) ~= "string" and type(key) ~= "number"
         and type(key) ~= "boolean" then
        return nil, "expected strings, numbers or booleans as keys, got a "
          .. type(key)
      end
      steps[i] = { key }
    end
    return steps
  end
  local at = 1
  while text and text ~= "." and at <= #text do
    local step, after = read_step(text, at)
    if not step then
      return nil, ('expected a path such as orders.17 or hosts["a.example"],'
        .. " got %s, with a mistake at byte %d"):format(printable.line(text),
        after)
    end
    steps[#steps + 1], at = step, after
  end
  return steps
end

--- Writes a key in brackets, which tells its type: [17], ["17"], [true].
---@param key string|number|boolean
---@return string
function path.bracketed(key)
  if type(key) == "string" then
    return '["' .. printable.text((key:gsub('["\\\t\n]', ESCAPES))) .. '"]'
  elseif type(key) == "boolean" then
    return "[" .. tostring(key) .. "]"
  elseif key % 1 == 0 and key >= -2 ^ 63 and key < 2 ^ 63 then
    return string.format("[%d]", key)
  end
  return "[" .. number.text(key) .. "]"
end

--- Writes a key as the shortest path that leads to it.
---@param key string|number|boolean
---@return string
function path.key_text(key)
  local text = path.bracketed(key)
  if type(key) ~= "string" then
    return text:match "^%[(%-?%d+)%]$" or text
  elseif text == '["' .. key .. '"]' and key:find "^[^.%[ ,]+$"
     and not whole_of(key) then
    return key
  end
  return text
end

--- Writes the first steps of a path.
---@param steps raft.state.Step[]
---@param count integer
---@return string text "the state" if there are none
function path.text(steps, count)
  local parts = {}
  for i = 1, count do
    parts[i] = path.key_text(steps[i][1])
    if i > 1 and parts[i]:sub(1, 1) ~= "[" then
      parts[i] = "." .. parts[i]
    end
  end
  return count > 0 and table.concat(parts) or "the state"
end

return path
