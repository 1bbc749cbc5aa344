-- SPDX-License-Identifier: MIT
--
-- literals.lua - finds the constants in a machine's source that tests need.
--
-- Random arguments are a few letters and mostly small numbers, so they do not
-- equal "express", and seldom hit a limit of 50. The search therefore also
-- tries the constants that the source compares with. This file also lists the
-- codes of refusals, so that a report can name those that no test has caused.

local set_of = require("raft.internal.support.list").set_of
local tokens = require "raft.machine.tokens"

local literals = {}

local COMPARES = set_of "== ~= < <= > >="
local USUAL_MAX = 3 -- the usual arguments reach such a number
local NUMBER_MAX = 1e9

---@class raft.fuzz.Literals
---@field limits integer[] compared numbers, each with its two neighbours
---@field words table<string, string[]> by the name that is compared with them

local function word_of(token)
  return (token.source or ""):match "^[\"']([%w_-]+)[\"']$"
end

-- Returns the first literal that each name gets, as in 'local A, B = 1, 2'.
local function named_values(list)
  local values = {}
  for at, token in ipairs(list) do
    local count = 1
    while token.kind == "=" and (list[at - 2 * count] or {}).kind == "," do
      count = count + 1
    end
    for i = 1, token.kind == "=" and count or 0 do
      local name, value = list[at - 2 * (count - i) - 1], list[at + 2 * i - 1]
      if name.text and value and value.source then
        values[name.text] = values[name.text] or value
      end
    end
  end
  return values
end

local function add(constants, value, other)
  local word, number = word_of(value), tonumber(value.source or "") or 0
  if word and other.text then
    constants.words[other.text] = constants.words[other.text] or {}
    table.insert(constants.words[other.text], word)
  elseif number > USUAL_MAX and number <= NUMBER_MAX then
    for near = math.floor(number) - 1, math.floor(number) + 1 do
      table.insert(constants.limits, near)
    end
  end
end

--- Lists the literals that a source compares, also through a name.
---@param text string
---@return raft.fuzz.Literals
function literals.compared(text)
  local list, constants = tokens.read(text), { limits = {}, words = {} }
  local values = named_values(list)
  for at = 2, #list - 1 do
    if COMPARES[list[at].kind] then
      local left, right = list[at - 1], list[at + 1]
      add(constants, values[left.text] or left, right)
      add(constants, values[right.text] or right, left)
    end
  end
  return constants
end

--- Lists the calls such as self:refuse("sold_out") and
--- service.refusal("denied") in a source.
---@param text string
---@return { code: string, line: integer, file: string? }[]
function literals.refusals(text)
  local list, refusals = tokens.read(text), {}
  for at = 2, #list - 3 do
    local name, before = list[at].text, list[at - 1].kind
    if name == "refuse" and before == ":" or name == "refusal" and before == "."
    then
      local first = list[at + 1].kind == "(" and at + 2 or at + 1
      local code = word_of(list[first])
      if code and list[first + 1].kind ~= ".." then
        table.insert(refusals, { code = code, line = list[at].line })
      end
    end
  end
  return refusals
end

return literals
