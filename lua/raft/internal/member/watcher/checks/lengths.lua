-- SPDX-License-Identifier: MIT
--
-- lengths.lua - warns if a machine takes the length of a list of its state that
-- has a hole. Unless lengths are steady, a member that has restarted may get
-- another one.
--
-- A table with a hole is often a harmless map of ids, and no hook sees the
-- operator #. So while the state has such a table, this check stops before each
-- line with an operand such as self.rooms[id].seats, and looks at its value.
-- If the line may skip the operand, or change it first, the finding is a guess.

local loading = require "raft.machine.loading"
local SINCE = require("raft.machine.semantics").SINCE
local walk = require "raft.machine.links.walk"

local lengths = {}

local getinfo, getlocal = debug.getinfo, debug.getlocal
local getupvalue = debug.getupvalue

local KEYS_MAX = 1000 -- larger tables are not examined
local LOOKS_PER_CALL = 20 -- at one operand
local MISSES_MAX = 10 -- an operand is given up after so many other lists

-- These functions take the length, unless they get more arguments than this.
local ARGUMENTS = { concat = 3, rawlen = 1, sort = 2, unpack = 2 }
local BRANCHES = { ["and"] = true, ["or"] = true, ["then"] = true,
  ["else"] = true, ["do"] = true, ["until"] = true }

---@class raft.watcher.Operand
---@field user string "#", or the name of a function
---@field chunk string
---@field source string of its file
---@field at integer the number of its first token
---@field line integer
---@field defined integer? linedefined of its function, once it is located
---@field is_certain boolean? its line always begins by evaluating it
---@field variable string
---@field steps { key: any, variable: string? }[]
---@field misses integer how often its list with a hole was not in the state

-- ---- finding the operands ---------------------------------------------------

-- Returns the steps of the path that follows the name at list[at], and the
-- position after them. Returns nil if a call or an expression is part of it.
local function read_steps(list, at)
  local steps = {}
  while true do
    local kind, inner = list[at + 1].kind, list[at + 2]
    if kind == "." then
      steps[#steps + 1], at = { key = inner.text }, at + 2
    elseif kind == "[" and inner.kind == "name"
       and list[at + 3].kind == "]" then
      steps[#steps + 1], at = { variable = inner.text }, at + 3
    elseif kind == "[" and inner.source and list[at + 3].kind == "]" then
      local key = tonumber(inner.source) or string.sub(inner.source, 2, -2)
      steps[#steps + 1], at = { key = key }, at + 3
    elseif kind == "[" or kind == "(" or kind == ":" then
      return nil
    else
      return steps, at + 1
    end
  end
end

-- 'at' is the position after the first argument.
local function count_arguments(list, at)
  local count, depth = 1, 1
  while depth > 0 do
    local kind = list[at].kind
    if kind == "(" then
      depth = depth + 1
    elseif kind == ")" then
      depth = depth - 1
    elseif kind == "," and depth == 1 then
      count = count + 1
    end
    at = at + 1
  end
  return count
end

-- Returns the operand that begins with the name at list[at], if it is one.
local function read_operand(list, at)
  local user, library = list[at - 1].kind, nil
  if user == "(" and list[at - 3].kind ~= "function" then
    user = list[at - 2].text or list[at - 2].kind
    if list[at - 3].kind == "." or list[at - 3].kind == ":" then
      library = list[at - 4].text or ""
    end
  end
  if user ~= "#" and not ARGUMENTS[user] or library and library ~= "table" then
    return nil
  end
  local steps, after = read_steps(list, at)
  if steps and (user == "#"
                or count_arguments(list, after) <= ARGUMENTS[user]) then
    return { user = user, line = list[at].line, variable = list[at].text,
      steps = steps, misses = 0, at = at }
  end
  return nil
end

---@return table<integer, raft.watcher.Operand[]> operands by line
local function find_operands(loader)
  local operands = {}
  for name, source in next, loader.sources do
    if not string.find(name, "^raft%.") then
      local list = require("raft.machine.tokens").read(source)
      for at = 4, #list do
        local operand = list[at].kind == "name" and read_operand(list, at)
        if operand then
          operand.chunk, operand.source = loading.chunk_of(loader, name), source
          operands[operand.line] = operands[operand.line] or {}
          table.insert(operands[operand.line], operand)
        end
      end
    end
  end
  return operands
end

-- 'span' is the statement that has the operand at list[at].
local function is_certain(list, span, at)
  local is_first = list[span.first - 1].line < list[span.first].line
    or span.first == span.block.first and list[span.first - 1].kind == ")"
  for before = span.first, at do
    if BRANCHES[list[before].kind] then
      return false
    end
  end
  return is_first
end

---@param operand raft.watcher.Operand
local function locate(operand)
  local syntax = require("raft.machine.syntax.parser").read(operand.source)
  if not syntax then
    return
  end
  for _, span in ipairs(syntax.spans) do -- the innermost comes last
    if span.within and span.first <= operand.at and operand.at <= span.last then
      operand.defined = span.within.line
      operand.is_certain = is_certain(syntax.tokens, span, operand.at)
    end
  end
end

-- ---- looking at them --------------------------------------------------------

-- Returns the variables of the function at a level of the caller's stack.
local function variables_at(level)
  local values, info = {}, getinfo(level + 1, "fu")
  for i = 1, info.nups do
    local name, value = getupvalue(info.func, i)
    values[name] = value
  end
  for i = 1, math.huge do
    local name, value = getlocal(level + 1, i)
    if not name then
      return values
    end
    values[name] = value
  end
end

local function value_of(operand, variables)
  local value = variables[operand.variable]
  for _, step in ipairs(operand.steps) do
    if type(value) ~= "table" then
      return nil
    end
    value = rawget(value, step.key or variables[step.variable])
  end
  return value
end

-- Returns the greatest key of a list that lacks a lesser one.
local function key_after_hole(list)
  if type(list) ~= "table"
     or rawget(debug.getmetatable(list) or {}, "__len") then
    return nil
  end
  local last, count, keys = 0, 0, 0
  for key in next, list do
    keys = keys + 1
    if keys > KEYS_MAX then
      return nil
    elseif type(key) == "number" and key >= 1 then
      last, count = math.max(last, key), count + 1
    end
  end
  return last > count and last or nil
end

-- A function of the machine may have the name of one of Lua's.
local function is_lua_function(value)
  return type(value) == "function" and getinfo(value, "S").what ~= "C"
end

-- Returns the function that the hook calls before a line with these operands.
-- A loop returns to its first line, but does not take the length again. So the
-- list that an operand has just had is not examined twice.
local function new_stop(check, operands)
  return function()
    for _, operand in ipairs(operands) do
      local looks, running = check.looks[operand] or 0, getinfo(2, "S")
      if looks < LOOKS_PER_CALL and operand.misses < MISSES_MAX
         and running.source == operand.chunk then
        local variables, last = variables_at(2), nil
        local list = value_of(operand, variables)
        local is_new = not rawequal(list, check.lists[operand])
          or running.linedefined ~= check.functions[operand]
        if is_new and not is_lua_function(variables[operand.user]) then
          last = key_after_hole(list)
        end
        check.looks[operand], check.lists[operand] = looks + 1, list
        check.functions[operand] = running.linedefined
        if last then
          table.insert(check.findings, { operand = operand, list = list,
            last = last, defined = running.linedefined })
        end
      end
    end
  end
end

local function report(watcher, instance, finding)
  local operand = finding.operand
  if operand.misses >= MISSES_MAX then
    return
  end
  local path = walk.tables(instance, function(place)
    return rawequal(place.value, finding.list)
      and walk.path(walk.keys_to(place))
  end)
  if not path then
    operand.misses = operand.misses + 1
    return
  end
  if not operand.defined then
    locate(operand)
  end
  if operand.defined and operand.defined ~= finding.defined then
    operand.misses = operand.misses + 1 -- another function shares the line
    return
  end
  operand.misses = MISSES_MAX
  watcher:warn { kind = "hole", file = string.sub(operand.chunk, 2),
    line = operand.line, is_once = true, is_guess = not operand.is_certain,
    text = string.format("%s %s %s, which has a nil before item %.0f, so a"
      .. " restart may change its length; take items out with table.remove, or"
      .. " store the length", operand.user,
      operand.is_certain and "got" or "may get", path, finding.last) }
end

--- Returns whether a length depends on the table's contents alone.
---@param watcher raft.watcher.Watcher
---@return boolean
function lengths.are_steady(watcher)
  return watcher.host.is_atomic and SINCE.steady_length
    <= debug.getregistry()["raft.links"].loader.origin.semantics
end

---@param watcher raft.watcher.Watcher
---@return table check
function lengths.new(watcher)
  if lengths.are_steady(watcher) then
    return {}
  end
  local check, stops = { findings = {} }, nil
  function check.before()
    if not watcher.has_hole then
      return
    elseif not stops then
      local loader = debug.getregistry()["raft.links"].loader
      stops = {}
      for line, operands in next, find_operands(loader) do
        stops[line] = new_stop(check, operands)
      end
    end
    check.looks, check.lists, check.functions = {}, {}, {}
    if next(stops) then
      watcher.host.watch_lines(stops)
    end
  end
  function check.after(instance)
    while check.findings[1] do
      report(watcher, instance, table.remove(check.findings, 1))
    end
  end
  return check
end

return lengths
