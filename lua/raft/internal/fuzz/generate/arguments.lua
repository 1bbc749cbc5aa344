-- SPDX-License-Identifier: MIT
--
-- arguments.lua - lists the arguments of a call, for the search and the
-- shrinker, which both change them in a copy.

local Script = require "raft.internal.fuzz.save.script"
local ordered = require "raft.ordered"
local tables = require "raft.internal.support.tables"

local arguments = {}

local ITEMS_MAX = 8 -- so many items of a list have a path
local UNDECLARED = {}

---@class raft.fuzz.Argument
---@field holder table the value is holder[key]
---@field key any
---@field name string? of the parameter or the field
---@field schema table its declaration; empty if it has none
---@field path string? the same in each call of the handler. Only parameters and
--- their declared parts have one

local function copy_of(value)
  return setmetatable(tables.copy(value), getmetatable(value))
end

local function add(list, holder, key, name, schema, path)
  local value = holder[key]
  schema = schema or UNDECLARED
  list[#list + 1] = { holder = holder, key = key, name = name, schema = schema,
    path = path }
  if type(value) ~= "table" or getmetatable(value) == Script.REFERENCE then
    return
  end
  holder[key] = copy_of(value)
  for inner in ordered.pairs(value) do
    local field, inner_path = schema.fields and schema.fields[inner], nil
    if path and field then
      inner_path = path .. "." .. inner
    elseif schema.item and type(inner) == "number" and inner >= 1
       and inner <= math.min(#value, ITEMS_MAX) then
      inner_path = path
    end
    add(list, holder[key], inner, type(inner) == "string" and inner or name,
      schema.item or field, inner_path)
  end
end

--- Copies a call, and lists the arguments of the copy, nested ones too.
---@param call table
---@param handler raft.machine.Handler
---@return table copy
---@return raft.fuzz.Argument[]
function arguments.of_call(call, handler)
  local copy, list = copy_of(call), {}
  for at = 1, math.max(#call - 1, #handler.parameters) do
    local name = handler.parameters[at]
    add(list, copy, at + 1, name, handler.types and handler.types[at],
      name and handler.name .. " " .. name)
  end
  return copy, list
end

--- The same for a step. Without a handler, its whole value is an argument.
---@param step raft.fuzz.Played
---@param handlers raft.fuzz.Handlers
---@return raft.fuzz.Played copy
---@return raft.fuzz.Argument[]
---@return raft.machine.Handler?
function arguments.of_step(step, handlers)
  local copy, list = tables.copy(step), {}
  local handler = handlers:find(step.value,
    step.verb == "query" and "query" or "command")
  if handler then
    copy.value, list = arguments.of_call(step.value, handler)
  elseif step.verb ~= "advance" then
    add(list, copy, "value")
  end
  return copy, list, handler
end

return arguments
