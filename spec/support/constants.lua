-- SPDX-License-Identifier: MIT
--
-- constants.lua - lowers a fixed limit of a Lua module, so that a spec reaches
-- the limit with a small input.

local constants = {}

-- Finds a function of the file 'path' that has the upvalue 'name'. Returns the
-- function and the number of the upvalue.
local function find(module, path, name)
  local queue, is_queued = { module }, { [module] = true }
  local function add(value)
    if (type(value) == "table" or type(value) == "function")
       and not is_queued[value] then
      queue[#queue + 1], is_queued[value] = value, true
    end
  end
  for _, value in ipairs(queue) do
    if type(value) == "table" then
      for _, field in next, value do
        add(field)
      end
    elseif debug.getinfo(value, "S").source:sub(-#path) == path then
      for number = 1, debug.getinfo(value, "u").nups do
        local found, upvalue = debug.getupvalue(value, number)
        if found == name then
          return value, number
        end
        add(upvalue)
      end
    end
  end
  error(("expected a local %s in %s"):format(name, path))
end

--- Changes a local of a module, and raises an error unless it was 'usual'.
---@param module string such as "raft.internal.fuzz.run.runner"
---@param name string
---@param usual number
---@param lower number
---@return fun() restore
function constants.lower(module, name, usual, lower)
  local path = module:gsub("%.", "/") .. ".lua"
  local holder, number = find(require(module), path, name)
  local _, value = debug.getupvalue(holder, number)
  assert(value == usual, ("%s: expected %s, got %s"):format(name, usual, value))
  debug.setupvalue(holder, number, lower)
  return function() debug.setupvalue(holder, number, usual) end
end

return constants
