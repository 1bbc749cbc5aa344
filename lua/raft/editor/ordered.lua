---@meta _
-- SPDX-License-Identifier: MIT
--
-- ordered.lua - describes raft/ordered.lua, which is frozen.

-- luacheck: no unused

---@class raft.ordered
local ordered = {}

--- Like 'pairs', but in the order of the keys. In a plain table, it skips keys
--- that are removed or added during the loop.
---@param t table
---@return function iterator for a 'for' loop
---@return any state the iterator's first argument
---@return any start the iterator's second argument
function ordered.pairs(t) end

--- Like 'next', but in the order of the keys.
---@param t table
---@param key any? the previous key, or nil to begin
---@return any key the next key, or nil at the end
---@return any value its value
function ordered.next(t, key) end

--- Like ordered.next, but steps backwards through a compact 'map'. It exists
--- only in the sandbox.
---@param map table
---@param key any? a key, or nil to begin at the end
---@return any key the key before it, or nil
---@return any value its value
function ordered.previous(map, key) end

--- Returns the keys in order, such as { 1, 2, "a", "bc", true }.
---@param t table
---@return any[] keys
function ordered.keys(t) end

--- Counts the keys, without sorting them.
---@param t table|userdata
---@param kind type? counts only keys whose value has this type, such as
--- "string"
---@return integer count
function ordered.count(t, kind) end

--- Returns whether the key 'a' sorts before the key 'b'.
---@param a any
---@param b any
---@return boolean is_less
function ordered.less(a, b) end

--- Like table.sort, but equal elements of the 'list' keep their order, so all
--- members agree.
---@param list any[]
---@param less (fun(a: any, b: any): boolean)? whether 'a' comes before 'b';
--- default `a < b`
function ordered.sort(list, less) end

--- Returns a compact map, for very many keys. Outside of a machine the result
--- is a plain table. See docs/reference/machines.md#compact-maps.
---@param t table? the contents. A compact map is returned as it is.
---@return table map
function ordered.compact(t) end

return ordered
