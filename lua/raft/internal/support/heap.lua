-- SPDX-License-Identifier: MIT
--
-- heap.lua - things that are due at some time, as a binary heap. Those with
-- equal times keep their order.

---@class raft.support.Due
---@field due number a time
---@field number integer? set by the heap

--- An array whose first item is the earliest.
---@class raft.support.Heap
---@field [integer] any
---@field added integer
local Heap = {}
Heap.__index = Heap

local heap = {}

---@return raft.support.Heap
function heap.new()
  return setmetatable({ added = 0 }, Heap)
end

local function is_before(item, other)
  return item.due < other.due
    or item.due == other.due and item.number < other.number
end

---@param item raft.support.Due
function Heap:add(item)
  local at = #self + 1
  self.added = self.added + 1
  item.number = self.added
  while at > 1 and is_before(item, self[math.floor(at / 2)]) do
    self[at] = self[math.floor(at / 2)]
    at = math.floor(at / 2)
  end
  self[at] = item
end

--- Removes the earliest item and returns it, if it is due.
---@param now number
---@return any item nil: none is due
function Heap:take(now)
  local first = self[1]
  if not first or first.due > now then
    return nil
  end
  local last, at = table.remove(self), 1
  while self[at] do
    local child = 2 * at
    if self[child + 1] and is_before(self[child + 1], self[child]) then
      child = child + 1
    end
    if not (self[child] and is_before(self[child], last)) then
      self[at] = last
      break
    end
    self[at], at = self[child], child
  end
  return first
end

return heap
