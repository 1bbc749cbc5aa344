-- SPDX-License-Identifier: MIT
--
-- chunks.lua - removes items from a list in chunks of decreasing size, as in
-- delta debugging (ddmin, Zeller & Hildebrandt 2002). The caller has the list.

local chunks = {}

--- Tries each chunk of one size. count() says how many items are left, and 0
--- ends the pass. drop(first, last) returns whether it could remove these.
--- The final chunk may reach beyond the list.
---@alias raft.support.Pass fun(size: integer, count: function, drop: function)

---@type raft.support.Pass
function chunks.forward(size, count, drop)
  local first = 1
  while first <= count() do
    if not drop(first, first + size - 1) then
      first = first + size
    end
  end
end

---@type raft.support.Pass
function chunks.backward(size, count, drop)
  local last = count()
  while last > 0 do
    drop(last - size + 1, last)
    last = math.min(last - size, count())
  end
end

--- Tries halves, then quarters, and so on down to single items.
---@param pass raft.support.Pass
---@param count fun(): integer
---@param drop fun(first: integer, last: integer): any
function chunks.halve(pass, count, drop)
  local size = count()
  repeat
    size = math.ceil(size / 2)
    pass(size, count, drop)
  until size <= 1
end

return chunks
