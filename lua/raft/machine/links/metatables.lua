-- SPDX-License-Identifier: MIT
--
-- metatables.lua - makes members agree on which tables are metatables.
--
-- A call fails if it puts __gc, __mode or __close into a table of the set
-- host.metatables (guard.lua). A restart loses the tables of that set which are
-- no longer metatables. So before such a table counts, a search of the state
-- must show that it still is one.

local ranks = require "raft.machine.links.ranks"
local value_of = require("raft.machine.links.definitions").value_of

local metatables = {}

local next, rawget, type = next, rawget, type
local getmetatable = debug.getmetatable

metatables.REFUSED = { __close = true, __gc = true, __mode = true }

--- Returns those of host.metatables that have a refused field, with the name of
--- the first.
---@param host table
---@return table<table, string>
function metatables.find_suspects(host)
  local suspects = {}
  for meta in next, host.metatables do
    if rawget(meta, "__close") ~= nil then
      suspects[meta] = "__close"
    elseif rawget(meta, "__gc") ~= nil then
      suspects[meta] = "__gc"
    elseif rawget(meta, "__mode") ~= nil then
      suspects[meta] = "__mode"
    end
  end
  return suspects
end

local function reach(search, value)
  if type(value) == "table" and not search.is_reached[value] then
    search.is_reached[value] = true
    search.open[#search.open + 1] = value
  end
end

-- The sandbox's pairs refuses a key without a rank. Unless the machine reaches
-- that key on another path, a snapshot drops its value.
local function search_table(search, t)
  if getmetatable(t) then
    search.is_used[getmetatable(t)] = true
    reach(search, getmetatable(t))
  end
  for key, value in next, t do
    if ranks.of(t, key) then
      reach(search, key)
    end
    if type(key) ~= "table" or search.is_reached[key] or search.names[key] then
      reach(search, value)
    else
      search.waiting[key] = search.waiting[key] or {}
      table.insert(search.waiting[key], value)
    end
  end
  for _, value in next, search.waiting[t] or {} do
    reach(search, value)
  end
end

-- A rollback would bring back what the undo log holds.
local function add_undo_log(search, undo_log)
  for at = 1, undo_log.n, 3 do
    local target, key, old = undo_log[at], undo_log[at + 1], undo_log[at + 2]
    if key == nil and type(old) == "table" then
      search.is_used[old] = true
    end
    reach(search, target)
    reach(search, key)
    reach(search, old)
  end
end

-- Returns the set of the metatables of all tables that the machine can reach.
local function find_used(definitions, instance, undo_log)
  local search = { is_used = {}, is_reached = {}, open = {}, waiting = {},
    names = definitions.names }
  reach(search, instance)
  for _, cell in next, definitions.cells do
    reach(search, value_of(cell))
  end
  for _, entry in next, definitions.tables do
    reach(search, entry.table)
  end
  add_undo_log(search, undo_log)
  while search.open[1] do
    local t = table.remove(search.open)
    local name = definitions.names[t]
    if not name or definitions.tables[name] then -- not one of luaraft
      search_table(search, t)
    end
  end
  return search.is_used
end

--- Takes the former metatables that have a refused field out of the set.
---@param definitions raft.machine.Definitions
---@param instance table
---@param undo_log table? its records, and their length 'n'
---@param transaction integer? whatever it has made a metatable stays one
---@return string? first the field and the name of one that stays
function metatables.drop_former(definitions, instance, undo_log, transaction)
  local host = definitions.loader.host
  local used, first
  for meta, field in next, metatables.find_suspects(host) do
    local is_used = host.metatables[meta] == transaction
    if not is_used then
      used = used or find_used(definitions, instance, undo_log or { n = 0 })
      is_used = used[meta]
    end
    local text = field .. " in "
      .. (definitions.names[meta] or "a table of init")
    if not is_used then
      host.metatables[meta] = nil
    elseif not first or text < first then
      first = text
    end
  end
  return first
end

--- Lets the sandbox's search for refused fields pass over former metatables.
--- Call it after the first init. It refuses files that have set such a field,
--- which would fail whichever call comes first on each member.
---@param definitions raft.machine.Definitions
---@param newest { instance: table }
function metatables.watch(definitions, newest)
  local loader = definitions.loader
  local host, late = loader.host, loader.host.late
  local first = metatables.drop_former(definitions, newest.instance)
  if first then
    error("expected no __close, __gc or __mode in a table that is already a"
      .. " metatable, got " .. first .. "; remove that field", 0)
  end
  local inspect_unit = assert(loader.inspect_unit)
  local function drop_former()
    metatables.drop_former(definitions, newest.instance, inspect_unit())
  end
  function host.late()
    if next(metatables.find_suspects(host)) then
      host.call_unlimited(drop_former)
      return late()
    end
    return nil
  end
end

return metatables
