-- SPDX-License-Identifier: MIT
--
-- records.lua - converts between the records of a collection, and the items
-- that mirror.lua keeps. An item's key is the record's row, and its value is
-- { path, record }. The path has the values of the record's key.

local records = {}

--- Returns the items in an answer of records/mirror.lua.
---@param answer table
---@return { key: string, value: table? }[] items a deleted one has no value
function records.items_of(answer)
  local items = {}
  for i, record in ipairs(answer.records) do
    items[i] = { key = answer.rows[i] }
    if record then
      local path = {}
      for at, field in ipairs(answer.key) do
        path[at] = record[field]
      end
      items[i].value = { path = path, record = record }
    end
  end
  return items
end

-- Leaves no empty branch behind.
local function set(tree, path, at, record)
  local name = path[at]
  if at == #path then
    tree[name] = record
    return
  end
  tree[name] = tree[name] or {}
  set(tree[name], path, at + 1, record)
  if next(tree[name]) == nil then
    tree[name] = nil
  end
end

--- Returns a receiver of items, which shows them to 'fn' as nested records.
---@param fn fun(all: table, changes: { old: table?, new: table? }[])
---@return raft.client.OnMirror
function records.nesting(fn)
  local all, shown = {}, {}
  return function(_, changed)
    local rows, changes = {}, {}
    for row, item in pairs(changed) do
      rows[#rows + 1] = row
      if not item then -- first, since an upgrade may change the key's length
        set(all, shown[row].path, 1, nil)
      end
    end
    table.sort(rows) -- so that a scenario repeats
    for i, row in ipairs(rows) do
      changes[i], shown[row] = { old = shown[row] and shown[row].record }, nil
      if changed[row] then
        local new = changed[row].value
        changes[i].new, shown[row] = new.record, new
        set(all, new.path, 1, new.record)
      end
    end
    fn(all, changes)
  end
end

return records
