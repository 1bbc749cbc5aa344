-- SPDX-License-Identifier: MIT
--
-- rows.lua - reads the tables of callers.allow, and finds the rules of each
-- handler of a service.

local dispatch = require "raft.service.dispatch"
local firing = require "raft.service.firing"
local ordered = require "raft.ordered"
local standard = require "raft.services.standard"

local rows = {}

--- One way to be allowed a call.
---@class raft.callers.Grant
---@field rule true|string|function
---@field finisher raft.services.Finisher? the rule is that of another command

--- By noun and name. A handler without a list is closed.
---@alias raft.callers.Rows table<string, table<string, raft.callers.Grant[]>>

--- The handlers that follow the rule of the command that waits.
rows.OF_LINES = {
  command = { ["line.try"] = true, ["line.leave"] = true },
  question = { ["line.turn"] = true, ready = true },
}

local function fail(key, text)
  error("callers.allow: " .. tostring(key) .. ": " .. text, 0)
end

local function grants_of(key, given)
  if given == false then
    return {}
  elseif type(given) ~= "table" then
    given = { given }
  elseif ordered.count(given) ~= #given then
    fail(key, "expected a list, got a table with other keys")
  end
  local grants = {}
  for i, rule in ipairs(given) do
    if type(rule) == "string" then
      if #rule > 63 or rule:find "%c" then
        fail(key, "expected a name of at most 63 bytes, got " .. rule)
      end
    elseif rule ~= true and type(rule) ~= "function" then
      fail(key, "expected true, a name or a function, got " .. type(rule))
    end
    grants[i] = { rule = rule }
  end
  return grants
end

-- A user's handler ranks above a built-in one, so that a row never opens what a
-- later library adds under the same name.
local function rank_of(class, noun, name)
  local handler = class[noun][name]
  if not handler then
    return firing[noun][name] and 1 or 0
  elseif handler == dispatch[noun][name]
     or handler == standard.kept[noun][name] then
    return 1
  end
  return 2
end

---@return string noun
---@return string name
local function handler_named(class, key)
  local command = rank_of(class, "command", key)
  local question = rank_of(class, "question", key)
  if command > question then
    return "command", key
  elseif question > command then
    return "question", key
  elseif command > 0 then
    fail(key, "a command and a query have this name; write command." .. key
      .. " or question." .. key)
  end
  local noun, name = tostring(key):match "^(%l+)%.(.+)$"
  if not rows.OF_LINES[noun] or rank_of(class, noun, name) == 0 then
    fail(key, "expected the name of a command or a query")
  end
  return noun, name
end

-- A user's handler may do anything, so it needs a row of its own.
local function add_finishers(class, all)
  local is_implied = {} -- by list of grants
  for _, finisher in ipairs(standard.finishers) do
    local noun, name, start = finisher.noun, finisher.name, finisher.start
    local grants = all[noun][name]
    if all.command[start] and (not grants or is_implied[grants])
       and class[noun][name] == finisher.handler
       and class.command[start] == finisher.part.command[start] then
      grants = grants or {}
      all[noun][name], is_implied[grants] = grants, true
      for _, grant in ipairs(all.command[start]) do
        grants[#grants + 1] = { rule = grant.rule, finisher = finisher }
      end
    end
  end
end

--- Returns the rules of a service, or raises an error for a mistake in a table.
---@param class raft.Service
---@param tables table[] those of its parts
---@return raft.callers.Rows
function rows.read(class, tables)
  local all = { command = {}, question = {} }
  for _, given in ipairs(tables) do
    for _, key in ipairs(ordered.keys(given)) do
      local noun, name = handler_named(class, key)
      if rows.OF_LINES[noun][name] then
        fail(key, "this follows the rule of the command that waits; remove it")
      elseif all[noun][name] then
        fail(key, "expected one row for this handler, got two")
      end
      all[noun][name] = grants_of(key, given[key])
    end
  end
  add_finishers(class, all)
  return all
end

return rows
