-- SPDX-License-Identifier: MIT
--
-- constants.lua - lists the strings that a machine knows before its first call.
-- The search tells states apart by these, and takes other strings for names
-- that clients have chosen. It runs in the machine's Lua state.

local guard = require "raft.machine.guard"
local loading = require "raft.machine.loading"
local tokens = require "raft.machine.tokens"

local constants = {}

local getinfo, getupvalue = debug.getinfo, debug.getupvalue
local ipairs, next, type = ipairs, next, type
local find = string.find

local BYTES_MAX = 128 -- a longer string is data

---@class raft.machine.Constants
---@field strings table<string, true> the literals in the author's files, and
--- the strings in the tables that the machine's code can reach
---@field fields table<string, true> the names that follow a dot in those files

local function add_tokens(found, fields, source)
  local list = tokens.read(source)
  for at, token in ipairs(list) do
    if token.kind == "." and list[at + 1].text then
      fields[list[at + 1].text] = true
    elseif token.source and find(token.source, "^[\"'[]") then
      found[assert(guard.compile("return " .. token.source, "=", {}))()] = true
    end
  end
end

-- The choices of an enum may be computed, and only the library may keep them.
local function add_reachable(found, class, is_loaded)
  local queue = { class }
  local function add(value)
    if value and value == value and not found[value] then -- not NaN
      found[value], queue[#queue + 1] = true, value
    end
  end
  for _, value in ipairs(queue) do -- the queue grows meanwhile
    if type(value) == "table" then
      for key, item in next, value do
        add(key)
        add(item)
      end
    elseif type(value) == "function" and is_loaded[getinfo(value, "S").source]
    then
      for i = 1, getinfo(value, "u").nups do
        local name, upvalue = getupvalue(value, i)
        add(name ~= "_ENV" and upvalue)
      end
    end
  end
end

---@param class table what the machine's file has returned
---@param loader raft.machine.Loader
---@return raft.machine.Constants
function constants.of(class, loader)
  local found, is_loaded, strings, fields = {}, {}, {}, {}
  for name, source in next, loader.sources do
    is_loaded[loading.chunk_of(loader, name)] = true
    if not find(name, "^raft%.") then
      add_tokens(found, fields, source)
    end
  end
  add_reachable(found, class, is_loaded)
  for value in next, found do
    if type(value) == "string" and #value <= BYTES_MAX then
      strings[value] = true
    end
  end
  return { strings = strings, fields = fields }
end

return constants
