-- SPDX-License-Identifier: MIT
--
-- records.lua - a readable form of a collection (raft/records.lua): each record
-- under its key, with one level of tables for each field of that key.
--
-- This module runs in the Lua state of a machine. It reads through the methods
-- of the library that the machine's version stores.

local records = {}

local unpack = rawget(table, "unpack") or rawget(_G, "unpack")

-- Adds the records whose keys begin with the first 'depth' values of 'key'.
local function add_range(view, key, depth)
  local collection, counts = view.collection, {}
  local fields = collection.key.fields
  local is_key, selection = pcall(collection.by, collection, "key",
    unpack(key, 1, depth))
  if not is_key then
    return
  end
  for record in selection:range() do
    local into = view.made
    for at, field in ipairs(fields) do
      local value = record[field]
      if into[value] == nil then
        counts[into] = (counts[into] or 0) + 1
        -- Of what will be cut, only the key is needed.
        into[value] = counts[into] <= view.limit
          and (at < #fields and {} or record)
      end
      into = into[value]
      if not into then
        break
      end
    end
  end
end

local function add_along(view, key, depth)
  local step = view.steps[depth + 2]
  if not step or depth == #view.collection.key.fields then
    add_range(view, key, depth)
    return
  end
  for _, value in ipairs(step) do
    key[depth + 1] = value
    add_along(view, key, depth + 1)
  end
end

--- Returns the readable form. What lies off the path is missing.
---@param collection raft.records.Collection
---@param steps raft.state.Step[] a path that begins with its field, or none
---@param limit integer? the most keys of a table that will be shown
---@return table
function records.readable(collection, steps, limit)
  local made = {}
  add_along({ collection = collection, steps = steps, made = made,
    limit = limit or math.huge }, {}, 0)
  return made
end

return records
