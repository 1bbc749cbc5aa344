-- SPDX-License-Identifier: MIT
--
-- messages.lua - parts of error messages: "expected …, got …" and "did you
-- mean".
--
-- Each message is a single line and contains no memory addresses.

local shorten = require "raft.internal.support.shorten"

local messages = {}

local SHOWN = 40 -- messages quote at most this many bytes of a string

--- Describes a value: 'the string "abc"', "the number 7", "nothing", "a table".
---@param value any
---@return string
function messages.describe(value)
  local kind = type(value)
  if kind == "nil" then
    return "nothing"
  elseif kind == "string" then
    local text = #value > SHOWN and shorten.keep_first(value, SHOWN) .. "…"
      or value
    text = text:gsub("[%c\\\"]", function (char)
      return ("\\%d"):format(char:byte())
    end)
    return 'the string "' .. text .. '"'
  elseif kind == "number" then
    local whole = value % 1 == 0 and math.abs(value) < 1e18
    return ("the number " .. (whole and "%.0f" or "%.14g")):format(value)
  elseif kind == "boolean" then
    return "the boolean " .. tostring(value)
  end
  return "a " .. kind
end

--- Returns nil and a message, for use as a parser's result:
-- return messages.expected("a number", value)
---@param what string
---@param value any the actual value
---@return nil
---@return string message "expected a number, got nothing"
function messages.expected(what, value)
  return nil, "expected " .. what .. ", got " .. messages.describe(value)
end

-- Returns the Levenshtein distance of two words. If their lengths differ by
-- more than 'limit', the result is only known to be above the limit.
local function distance(a, b, limit)
  if math.abs(#a - #b) > limit then
    return limit + 1
  end
  local row = {}
  for j = 0, #b do
    row[j] = j
  end
  for i = 1, #a do
    local diagonal = row[0]
    row[0] = i
    for j = 1, #b do
      local cost = a:byte(i) == b:byte(j) and 0 or 1
      local best = math.min(row[j] + 1, row[j - 1] + 1, diagonal + cost)
      diagonal = row[j]
      row[j] = best
    end
  end
  return row[#b]
end

--- Returns the highest index of a list. Unlike # and ipairs, this does not stop
-- at a nil inside the list, so the caller can find that nil and report it.
---@param list table
---@return integer
function messages.length(list)
  local length = 0
  for key in pairs(list) do
    length = type(key) == "number" and math.max(length, key) or length
  end
  return length
end

--- Returns the number of keys of a table.
---@param t table
---@return integer
function messages.count(t)
  local count = 0
  for _ in next, t do
    count = count + 1
  end
  return count
end

--- Finds the name that the user may have meant with a mistyped word.
---@param word string
---@param names string[] the valid names
---@return string? name the first of the most similar names; nil: none is
--- similar
function messages.nearest(word, names)
  local limit = math.max(1, math.floor(#word / 3))
  local best, best_distance = nil, limit + 1
  for _, name in ipairs(names) do
    local edits = distance(word:lower(), name:lower(), limit)
    if edits < best_distance then
      best, best_distance = name, edits
    end
  end
  return best
end

return messages
