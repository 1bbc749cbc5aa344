-- SPDX-License-Identifier: MIT
--
-- tables.lua - copies, compares and searches tables. No copy has a metatable.

local tables = {}

local NONE = {}

--- Sets the fields of 'more' in 'target'.
---@param target table
---@param more table?
---@return table target
function tables.update(target, more)
  for key, value in pairs(more or NONE) do
    target[key] = value
  end
  return target
end

--- Copies a table, but not the tables in it.
---@param original table?
---@param changes table? fields to set in the copy
---@return table
function tables.copy(original, changes)
  return tables.update(tables.update({}, original), changes)
end

--- Copies a value and all tables in it.
---@param value any without cycles
---@return any
function tables.deep_copy(value)
  if type(value) ~= "table" then
    return value
  end
  local copy = {}
  for key, item in pairs(value) do
    copy[key] = tables.deep_copy(item)
  end
  return copy
end

--- Adds the items of 'more' to the end of 'list'.
---@param list table
---@param more any[]?
---@return table list
function tables.append(list, more)
  for _, item in ipairs(more or NONE) do
    list[#list + 1] = item
  end
  return list
end

--- Returns the first place of a value in a list.
---@param list any[]?
---@param value any
---@return integer?
function tables.index(list, value)
  for i, item in ipairs(list or NONE) do
    if item == value then
      return i
    end
  end
end

---@param list any[]?
---@param value any
---@return boolean
function tables.contains(list, value)
  return tables.index(list, value) ~= nil
end

--- Compares two values. Tables are compared by content.
---@param first any
---@param other any
---@return boolean
function tables.equal(first, other)
  if type(first) ~= "table" or type(other) ~= "table" then
    return first == other
  end
  for key, value in pairs(first) do
    if not tables.equal(value, other[key]) then
      return false
    end
  end
  for key in pairs(other) do
    if first[key] == nil then
      return false
    end
  end
  return true
end

return tables
