-- SPDX-License-Identifier: MIT
--
-- option.lua - lets handlers read the machine options of the version in force.
--
-- The options are no state: a restart takes them from the version again. So
-- nobody gets the kept table itself, in which a change would last only until
-- then.

local raft = require "raft"

local option = {}

local kept = {} -- by the parts of a class: { given, copy }

local function copy(value, copies)
  if type(value) ~= "table" or value == raft.null then
    return value
  elseif next(value) == nil and getmetatable(value) ~= nil then
    return raft.map {}
  elseif not copies[value] then
    copies[value] = {}
    for key, inner in pairs(value) do
      copies[value][key] = copy(inner, copies)
    end
  end
  return copies[value]
end

--- Keeps the options of a class, before any init can change them. Each restore
-- makes a new instance with the same table, which may have changed by then.
---@param class raft.Service
---@param given any
function option.keep(class, given)
  local old = kept[class._parts]
  if not (old and rawequal(old.given, given)) then
    -- A machine that wraps a service may pass what pairs cannot sort.
    local ok, made = pcall(copy, given, {})
    kept[class._parts] = { given = given, copy = ok and made or nil }
  end
end

--- Returns a copy of one machine option that is in force, or of all.
---@param self raft.Service
---@param name string? the option's name; default: all options
---@return any value nil if it is not given, or null
function option.get(self, name)
  local known = type(self) == "table" and kept[self._parts]
  if not known then
    error("service.option: expected self as the first argument, got "
      .. type(self), 2)
  end
  local value = known.copy
  if name ~= nil then
    if type(value) ~= "table" then
      return nil
    end
    value = value[name]
  end
  if value == raft.null then
    return nil
  end
  return copy(value, {})
end

return option
