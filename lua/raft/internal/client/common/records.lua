-- SPDX-License-Identifier: MIT
--
-- records.lua - shows the items of mirror.lua as the nested records of a
-- collection. An item is a record, and its key is the record's row.
--
-- The program cannot see the first copy yet, so that is nested as it arrives.
-- Lists of changes are sorted by row, so that a scenario repeats.

local records = {}

---@class raft.client.Tree
---@field all table the nested records
---@field fields string[] the key by which they are nested
---@field sorted string[] rows of the first copy, ascending
---@field strays string[] its other rows; a row may occur twice

---@alias raft.client.RecordChange { old: table?, new: table? }

---@return raft.client.Tree
function records.new()
  return { all = {}, fields = {}, sorted = {}, strays = {} }
end

-- Sets the place of 'record' to 'value'. Leaves no empty branch behind.
local function set(branch, fields, at, record, value)
  local name = record[fields[at]]
  if at == #fields then
    branch[name] = value
    return
  end
  branch[name] = branch[name] or {}
  set(branch[name], fields, at + 1, record, value)
  if value == nil and next(branch[name]) == nil then
    branch[name] = nil
  end
end

-- Only writes during the listing break its order. Either of two neighbours may
-- be such a write, so both are put aside.
local function add_row(self, row)
  local sorted, strays = self.sorted, self.strays
  if sorted[1] and row < sorted[#sorted] then
    strays[#strays + 1] = table.remove(sorted)
    strays[#strays + 1] = row
  else
    sorted[#sorted + 1] = row
  end
end

--- Adds an answer of records/mirror.lua to the first copy.
---@param self raft.client.Tree
---@param view table<string, table> the records so far, by row
---@param answer table
function records.add_first(self, view, answer)
  self.fields = answer.key
  for i, row in ipairs(answer.rows) do
    local old, new = view[row], answer.records[i] or nil
    if old or new then
      view[row] = new
      set(self.all, self.fields, 1, old or new, new)
      if not old then
        add_row(self, row)
      end
    end
  end
end

--- Returns the first copy as a list of inserts.
---@param self raft.client.Tree
---@param view table<string, table>
---@return raft.client.RecordChange[]
function records.end_first(self, view)
  local sorted, strays, list = self.sorted, self.strays, {}
  local i, j, previous = 1, 1, nil
  table.sort(strays)
  for _ = 1, #sorted + #strays do
    local row = strays[j]
    if row and (sorted[i] == nil or row < sorted[i]) then
      j = j + 1
    else
      row, i = sorted[i], i + 1
    end
    if row ~= previous and view[row] then
      list[#list + 1], previous = { new = view[row] }, row
    end
  end
  self.sorted, self.strays = {}, {}
  return list
end

--- Applies later changes to the nested records, and returns them as a list.
---@param self raft.client.Tree
---@param view table<string, table> the records before the changes
---@param changes table<string, table|false>
---@param fields string[] the present key
---@return raft.client.RecordChange[]
function records.apply(self, view, changes, fields)
  local rows, list = {}, {}
  for row, record in pairs(changes) do
    rows[#rows + 1] = row
    if not record then -- first, since an upgrade may change the key's length
      set(self.all, self.fields, 1, view[row], nil)
    end
  end
  self.fields = fields
  table.sort(rows)
  for i, row in ipairs(rows) do
    local new = changes[row] or nil
    list[i] = { old = view[row], new = new }
    if new then
      set(self.all, fields, 1, new, new)
    end
  end
  return list
end

return records
