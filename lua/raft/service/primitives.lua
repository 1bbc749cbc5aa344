-- SPDX-License-Identifier: MIT
--
-- primitives.lua - the functions in C with which the library stores its data
-- (bindings/machine/compact/userdata.c). Their results and their steps belong
-- to semantics 9.
--
-- The sandbox passes them to this file alone. Tools load parts of the library
-- outside of a machine, where they are nil.

local in_c = select(2, ...)
if type(in_c) ~= "table" then
  in_c = {}
end
local for_calls = select(4, ...) or {}

return {
  --- From semantics 9 on; see old_names.lua.
  has_only_new_names = select(3, ...) == true,

  --- These two are nil before semantics 10. They take no steps, and only
  -- forms.lua may use them. See machine/sandbox/parameters.lua.
  ---@type (fun(fn: any): number)?
  count_parameters = for_calls.count_parameters,

  --- Lua's own 'next', whose order differs between members.
  ---@type fun(t: table, key: any): any, any
  unordered_next = for_calls.next,

  --- Does `map[key] = { ... }` for a compact map, without making the table. A
  -- nil before the last value becomes null. Returns the bytes of the encoding.
  ---@type fun(map: table, key: string|integer, ...: any): integer
  put = in_c.put,

  --- Returns the bytes of the encoding of `map[key]`, or nil without that key.
  -- If the value is a list, its first 'count' elements follow, at most 19. The
  -- others are not decoded.
  ---@type fun(map: table, key: any, count: integer): integer?, any ...
  peek = in_c.peek,

  --- Returns how many fields the record `map[key]` has, or nil without that
  -- key, and then service.size of its field 'name'. It decodes nothing.
  ---@type fun(map: table, key: any, name: string): integer?, integer?
  measure = in_c.measure,

  --- Returns fields of the table `map[key]`, or nothing without that key. Their
  -- names must be sorted. The later fields are not even read.
  ---@type fun(map: table, key: any, ...: string): any ...
  fields = in_c.fields,

  --- Replaces an integer field of the table `map[key]`, and leaves the others
  -- as they are stored.
  ---@type fun(map: table, key: integer, name: string, value: integer)
  patch = in_c.patch,

  --- Encodes a value that is to be stored more than once. The result stands for
  -- it within up to two tables, in a compact map and in service.size. It must
  -- reach no user's code. A value that it cannot encode in 1 MiB is returned.
  ---@type fun(value: any): any
  pack = in_c.pack,

  --- Returns an integer as 16 digits, which sort like the number, between two
  -- strings. Any other number counts as the next lower one from 0 to 2^53.
  ---@type fun(number: number, prefix: string?, suffix: string?): string
  sortable = in_c.sortable,

  --- Returns the number of keys of a plain table.
  ---@type fun(t: table): integer
  count_keys = in_c.count_keys,

  --- Returns two results of `pcall(handler, ...)`. If that is the handler of a
  -- timer, the member's metrics count it, as they do in a unit of rollback.
  ---@type fun(pcall: function, handler: function, ...: any): boolean, any
  run_timer = in_c.run_timer,
}
