-- SPDX-License-Identifier: MIT
--
-- outline.lua - makes a tree of a state that is none, for the views that tests
-- show. A string in parentheses stands for what a tree cannot hold.

local walk = require "raft.machine.links.walk"

local outline = {}

local ipairs, next, type = ipairs, next, type

local DEPTH_MAX = 30 -- leaves room for the levels within a compact map

-- Returns nil for a key that has no text.
local function key_of(key)
  if walk.is_key(key) then
    return key
  elseif type(key) == "number" then
    return string.format("(%.17g)", key)
  elseif type(key) == "boolean" then
    return "(" .. tostring(key) .. ")"
  end
  return nil
end

local function shallow_copy(t)
  local copy = {}
  for key, value in next, t do
    local shown = key_of(key)
    if shown and (type(value) == "function" or type(value) == "thread") then
      copy[shown] = "(" .. type(value) .. ")"
    elseif shown then
      copy[shown] = value
    end
  end
  return copy
end

--- Returns a copy that has each table only at the first of its nearest places.
---@param state table
---@return table
function outline.of(state)
  local queue = { { value = shallow_copy(state), depth = 0 } }
  local places = { [state] = queue[1] }
  for _, parent in ipairs(queue) do -- the queue grows meanwhile
    local copy = parent.value
    for _, key in ipairs(walk.keys(copy)) do
      local value = copy[key]
      if places[value] then
        copy[key] = "(" .. walk.path(walk.keys_to(places[value])) .. ")"
      elseif type(value) == "table" and parent.depth == DEPTH_MAX then
        copy[key] = "(table)"
      elseif type(value) == "table" then
        copy[key] = shallow_copy(value)
        places[value] = { value = copy[key], parent = parent, key = key,
          depth = parent.depth + 1 }
        queue[#queue + 1] = places[value]
      end
    end
  end
  return queue[1].value
end

return outline
