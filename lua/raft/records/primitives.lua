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

---@type table
local ordered = require "raft.ordered"

---@type table<string, function>
local primitives = {}
if ordered._records then
  primitives = ordered._records()
end

return primitives
