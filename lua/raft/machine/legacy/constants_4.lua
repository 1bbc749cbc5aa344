-- SPDX-License-Identifier: MIT
--
-- constants_4.lua - names the tables that a machine has before its first
-- instance is made: those of its files, and its options.
--
-- A table is named after the local variable through which a function reaches
-- it, and the keys from there: ADMIN, ROLES.admin, options.limits. What hangs
-- only on the table that the file returns begins with "(machine)". If two
-- tables would get one name, the later gets "#2" appended.
--
-- Snapshots store these names. So the order of this walk and the names belong
-- to revision 4 of the sandbox (spec/fixture/links). Later revisions take the
-- names of graph.lua.

local code = require "raft.machine.code"
local loading = require "raft.machine.loading"
local walk = require "raft.machine.links.walk"

local constants = {}

local next, rawequal, rawget, type = next, rawequal, rawget, type
local getinfo, getupvalue = debug.getinfo, debug.getupvalue
local getmetatable = debug.getmetatable
local format, sort = string.format, table.sort

local DEPTH_MAX = 64 -- keeps the names in a long linked list short

-- Returns the set of the chunk names of the user's files. What luaraft's own
-- functions reach differs between builds, and even between members.
local function users_chunks(loader)
  local chunks = {}
  for name in next, loader.sources do
    if name ~= "raft.kv" and not code.is_library(name) then
      chunks[loading.chunk_of(loader, name)] = true
    end
  end
  return chunks
end

-- Returns the sorted names of a function's upvalues, and their values by name.
local function variables_of(fn, chunks)
  local names, values = {}, {}
  local info = getinfo(fn, "Su")
  if chunks[info.source] then
    for i = 1, info.nups do
      local name, value = getupvalue(fn, i)
      if name ~= "_ENV" then
        names[#names + 1], values[name] = name, value
      end
    end
    sort(names)
  end
  return names, values
end

--- Finds the constants of a machine. A table may have several names.
---@param loader raft.machine.Loader
---@param class table what the machine's file has returned
---@param options any
---@return table<table, string> names the first name of each table
---@return table<string, table> tables by any of their names
function constants.find(loader, class, options)
  local names, tables, uses = {}, {}, {}
  local queue, depths, chunks = {}, {}, users_chunks(loader)

  local function add(value, name, depth)
    if type(value) == "table" and not rawequal(tables[name], value) then
      uses[name] = (uses[name] or 0) + 1
      if uses[name] > 1 then
        name = format("%s#%d", name, uses[name])
      end
      if tables[name] == nil then
        names[value], tables[name] = names[value] or name, value
      end
    end
    if (names[value] or type(value) == "function") and not depths[value] then
      queue[#queue + 1], depths[value] = value, depth
    end
  end

  add(options, "options", 1)
  add(class, "(machine)", 1)
  local at = 1
  while queue[at] do
    local value = queue[at]
    if type(value) == "function" then
      local variables, values = variables_of(value, chunks)
      for i = 1, #variables do
        add(values[variables[i]], variables[i], 1)
      end
    elseif depths[value] < DEPTH_MAX then
      local name, depth, keys = names[value], depths[value], walk.keys(value)
      for i = 1, #keys do
        add(rawget(value, keys[i]), name .. walk.step(keys[i]), depth + 1)
      end
      add(getmetatable(value), name .. "(metatable)", depth + 1)
    end
    at = at + 1
  end
  return names, tables
end

return constants
