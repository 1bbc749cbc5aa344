-- SPDX-License-Identifier: MIT
--
-- records.lua - a readable form of a collection (raft/records.lua): each record
-- under its key, with one level of tables for each field of that key.
--
-- This module runs in the Lua state of a machine. It reads through the methods
-- of the library that the machine's version stores.

local records = {}

local unpack = rawget(table, "unpack") or rawget(_G, "unpack")

--- The records whose keys begin with some values. A view reads them on demand.
---@class raft.state.View
---@field collection raft.records.Collection
---@field prefix any[]
---@field is_flat boolean? it is a list of the records
local View = {}
View.__index = View

--- Returns the view of all records.
---@param collection raft.records.Collection
---@param is_flat boolean?
---@return raft.state.View
function records.view(collection, is_flat)
  return setmetatable({ collection = collection, prefix = {},
    is_flat = is_flat }, View)
end

---@param value any
---@return boolean
function records.is_view(value)
  return rawequal(getmetatable(value), View)
end

local function range(view)
  return view.collection:by("key", unpack(view.prefix)):range()
end

local function narrowed(view, key)
  local inner = records.view(view.collection)
  inner.prefix = { unpack(view.prefix) }
  inner.prefix[#inner.prefix + 1] = key
  return inner
end

---@param key any
---@return table? inner a record or a view
function View:get(key)
  local inner = narrowed(self, key)
  local is_key, step = pcall(range, inner)
  local record = is_key and step() or nil
  if record and #inner.prefix < #self.collection.key.fields then
    return inner
  end
  return record
end

--- Iterates over the keys in order, each with its record or view.
---@return fun(): any, table?
function View:pairs()
  local fields, at = self.collection.key.fields, #self.prefix + 1
  local step, count, last = range(self), 0, nil
  return function()
    for record in step do
      local key = record[fields[at]]
      count = count + 1
      if self.is_flat then
        return count, record
      elseif at == #fields then
        return key, record
      elseif key ~= last then
        last = key
        return key, narrowed(self, key)
      end
    end
  end
end

---@return integer count of the keys
function View:count()
  if #self.collection.key.fields == 1 then
    return self.collection:count()
  end
  local count = 0
  for _ in self:pairs() do
    count = count + 1
  end
  return count
end

--- Returns a view as nested tables, and any other value as it is.
---@param value any
---@param map fun(t: table): table marks an empty table as an object
---@return any
function records.whole(value, map)
  if not records.is_view(value) then
    return value
  end
  local made = {}
  for key, inner in value:pairs() do
    made[key] = records.whole(inner, map)
  end
  return next(made) ~= nil and made or map {}
end

local function has(collection, field)
  for record in collection:range() do
    if record[field] ~= nil then
      return true
    end
  end
  return false
end

local function fields_of(index)
  local fields = { unpack(index.plain or index.read) }
  for _, field in ipairs(index.inputs or {}) do
    fields[#fields + 1] = field
  end
  return fields
end

--- Lists the indexed fields that look like a path, and that no record has.
---@param instance table the machine
---@return string[] fields each with its collection, in words
function records.unused_paths(instance)
  local hooks, collections = instance["service.records"], {}
  for name, collection in next, hooks and instance or {} do
    if hooks.is_collection(collection) then
      for index_name, index in next, collection.indexes do
        for _, field in ipairs(fields_of(index)) do
          if string.find(field, ".", 1, true) and not has(collection, field)
          then
            collections[#collections + 1] =
              string.format("%q of the index %s of %s", field, index_name, name)
          end
        end
      end
    end
  end
  table.sort(collections)
  return collections
end

return records
