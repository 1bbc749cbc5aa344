-- SPDX-License-Identifier: MIT
--
-- arguments.lua - finds the strings and numbers among the arguments of a call.

local arguments = {}

local ITEMS_MAX = 8 -- of a list

---@class raft.search.Argument
---@field holder table the value is holder[key]
---@field key string|integer
---@field wanted raft.arguments.Type? if it is declared
---@field name string of the parameter or the field
---@field path string the same for this argument in each call of the handler
---@field param raft.search.Parameter? what the search has learned about it
---@field row raft.search.Row? the row of the state that its value comes from
---@field column raft.search.Column? the value's column in that row
---@field way number? how the value was chosen; see raft.search.Parameter

local function copy_of(original)
  local copy = {}
  for key, value in pairs(original) do
    copy[key] = value
  end
  return setmetatable(copy, getmetatable(original))
end

local function gather(list, holder, key, wanted, name, path)
  local kind = type(holder[key])
  if kind == "string" or kind == "number" then
    list[#list + 1] = { holder = holder, key = key, wanted = wanted,
      name = name, path = path }
  elseif kind == "table" and wanted and (wanted.fields or wanted.item) then
    local copy = copy_of(holder[key])
    holder[key] = copy
    for _, field in ipairs(wanted.names or {}) do
      gather(list, copy, field, wanted.fields[field], field,
        path .. "." .. field)
    end
    for at = 1, math.min(#copy, ITEMS_MAX) do
      gather(list, copy, at, wanted.item, name, path)
    end
  end
end

--- Copies a call, and lists the arguments in the copy.
---@param handler raft.machine.Handler
---@param call table
---@return table copy
---@return raft.search.Argument[]
function arguments.open(handler, call)
  local copy, list = copy_of(call), {}
  for i, name in ipairs(handler.parameters) do
    gather(list, copy, i + 1, handler.types and handler.types[i], name,
      handler.name .. " " .. name)
  end
  return copy, list
end

return arguments
