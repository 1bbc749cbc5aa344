-- SPDX-License-Identifier: MIT
--
-- rows.lua - reads the tables of callers.allow, and finds the rules of each
-- handler of a service.

local dispatch = require "raft.service.dispatch"
local firing = require "raft.service.firing"
local old_names = require "raft.service.old_names"
local ordered = require "raft.ordered"
local running = require "raft.service.running"
local standard = require "raft.services.standard"

local rows = {}

local handlers_of = running.handlers_of

--- One way to be allowed a call.
---@class raft.callers.Grant
---@field rule true|string|function
---@field finisher raft.services.Finisher? the rule is that of another command

--- The grants of one handler. Later builds read the list of a stored version
--- (machine/generator.lua). Its fields hold the same rules, for quick checks.
---@class raft.callers.Row
---@field [integer] raft.callers.Grant
---@field is_public boolean? a rule is true
---@field names table<string, true>
---@field functions raft.callers.Grant[]
---@field limit raft.services.Limit? a further condition of the row
---@field is_explicit boolean? its limit spares the callers that it names

--- By noun and name. A handler without a row is closed.
---@alias raft.callers.Rows table<string, table<string, raft.callers.Row>>

--- The handlers that follow the rule of the command that waits.
rows.OF_LINES = {
  command = { ["line.try"] = true, ["line.leave"] = true },
  query = { ["line.turn"] = true, ready = true },
}

local function fail(key, text)
  error("callers.allow: " .. tostring(key) .. ": " .. text, 0)
end

local function new_row()
  return { names = {}, functions = {} }
end

local function add_grant(row, rule, finisher)
  local grant = { rule = rule, finisher = finisher }
  row[#row + 1] = grant
  if rule == true then
    row.is_public = true
  elseif type(rule) == "string" then
    row.names[rule] = true
  else
    table.insert(row.functions, grant)
  end
end

local function row_of(key, given)
  if given == false then
    given = {}
  elseif type(given) ~= "table" then
    given = { given }
  elseif ordered.count(given) ~= rawlen(given) then -- luacheck: ignore 113
    fail(key, "expected a list, got a table with other keys")
  end
  local row = new_row()
  for _, rule in ipairs(given) do
    if type(rule) == "string" then
      if #rule > 63 or rule:find "%c" then
        fail(key, "expected a name of at most 63 bytes, got " .. rule)
      end
    elseif rule ~= true and type(rule) ~= "function" then
      fail(key, "expected true, a name or a function, got " .. type(rule))
    end
    add_grant(row, rule)
  end
  return row
end

-- A user's handler ranks above a built-in one, so that a row never opens what a
-- later library adds under the same name.
local function rank_of(class, noun, name)
  local handler = handlers_of(class, noun)[name]
  if not handler then
    return firing[noun][name] and 1 or 0
  elseif handler == handlers_of(dispatch, noun)[name]
     or handler == standard.kept[noun][name] then
    return 1
  end
  return 2
end

---@return string noun
---@return string name
local function handler_named(class, key)
  local command = rank_of(class, "command", key)
  local query = rank_of(class, "query", key)
  if command > query then
    return "command", key
  elseif query > command then
    return "query", key
  elseif command > 0 then
    fail(key, "a command and a query have this name; write command." .. key
      .. " or query." .. key)
  end
  local noun, name = tostring(key):match "^(%l+)%.(.+)$"
  if noun == "question" then
    if old_names.ARE_GONE then
      fail(key, old_names.message("this name", "query." .. name))
    end
    noun = "query"
  end
  if not rows.OF_LINES[noun] or rank_of(class, noun, name) == 0 then
    fail(key, "expected the name of a command or a query")
  end
  return noun, name
end

-- A user's handler may do anything, so it needs a row of its own.
local function add_finishers(class, all)
  local is_implied = {} -- by row
  for _, finisher in ipairs(standard.finishers) do
    local noun, name, start = finisher.noun, finisher.name, finisher.start
    local row = all[noun][name]
    if all.command[start] and (not row or is_implied[row])
       and handlers_of(class, noun)[name] == finisher.handler
       and class.command[start] == finisher.part.command[start] then
      row = row or new_row()
      all[noun][name], is_implied[row] = row, true
      row.limit = finisher.limit
      for _, grant in ipairs(all.command[start]) do
        add_grant(row, grant.rule, finisher)
      end
    end
  end
end

--- Returns the rules of a service, or raises an error for a mistake in a table.
---@param class raft.Service
---@param tables table[] those of its parts
---@return raft.callers.Rows
function rows.read(class, tables)
  local all = { command = {}, query = {} }
  for _, given in ipairs(tables) do
    for _, key in ipairs(ordered.keys(given)) do
      local noun, name = handler_named(class, key)
      if rows.OF_LINES[noun][name] then
        fail(key, "this follows the rule of the command that waits; remove it")
      elseif all[noun][name] then
        fail(key, "expected one row for this handler, got two")
      end
      all[noun][name] = row_of(key, given[key])
    end
  end
  for name, row in pairs(all.command) do
    row.limit, row.is_explicit = standard.limits[class.command[name]], true
  end
  add_finishers(class, all)
  return all
end

return rows
