-- SPDX-License-Identifier: MIT
--
-- primitives.lua - the usual cases in C (bindings/machine/records). The table
-- is empty before revision 6 of the sandbox.
--
-- A primitive that meets anything unusual declines: it returns nil, changes
-- nothing, and takes no steps. The library then does the work in Lua.
--
-- encode(value, is_descending) is sortable.encode.
--
-- row(tag, count, skips_last, ...) returns the row for a key of 'count' values.
--
-- write(store, row, fields, counter) is a put without 'row', a delete without
-- 'fields', and otherwise an update. It returns the row. Before any change it
-- calls counter(store, bytes, pairs, last_id), unless these numbers are all 0.
-- 'bytes' and 'pairs' are the growth of the maps. 'last_id' is 0 if it stays.
--
-- fill(rows, entries, index, after) adds some of the rows after a row to a new
-- index. It returns the last row that is done, and the added bytes and pairs.
--
-- Revision 7 adds the next three. Making a function takes steps.
--
-- compile(type) returns a function, or nil if the type is too large. For a type
-- of the kind "object", that function is check(call, keeps_nulls). It returns a
-- copy of a call, whose arguments it has checked as the object's fields.
--
-- method(name, in_lua, shapes, running, counter, account, pair_bytes,
-- default_bytes, commit_plan) returns the method "get", "put", "update" or
-- "add". It declines by calling 'in_lua'. 'shapes' is nil, or the compiled
-- schemas. From revision 10 on, a put or an update does not decline at a
-- computed index, but ends by calling store.commit_plan.
--
-- convert(store, after, shape) checks some of the rows after a row, and gives
-- them their defaults. It returns what fill does.

---@type table
local ordered = require "raft.ordered"

---@type table<string, function>
local primitives = {}
if ordered._records then
  primitives = ordered._records()
end
if ordered._compiled then
  for name, primitive in pairs(ordered._compiled()) do
    primitives[name] = primitive
  end
end

return primitives
