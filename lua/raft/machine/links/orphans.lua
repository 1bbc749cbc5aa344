-- SPDX-License-Identifier: MIT
--
-- orphans.lua - refuses an upgrade that would leave a name on a table of the
-- new init, while the stored state replaces that table under its other name.
-- After users = self.users in init, the variable would hold an empty table.

local graph = require "raft.machine.links.graph"

local orphans = {}

local ipairs, next, rawequal, rawget = ipairs, next, rawequal, rawget

--- The fields of a new instance that share a table with anything else.
---@alias raft.machine.Shared table<string, { value: any, tables: table }>

local function tables_of(whole, instance, root)
  local tables = { [instance] = {} } -- a search ends at what another has found
  whole.definitions:search(root, tables, {})
  tables[instance] = nil
  return tables
end

--- Call this before the new instance gets the stored state.
---@param whole raft.machine.Whole
---@param instance table
---@return raft.machine.Shared
function orphans.find_shared(whole, instance)
  local found, finders, shared = { [instance] = {} }, {}, {}
  for name, value in next, instance do
    if type(name) == "string" and name ~= "_service" then
      finders[name] = {}
      whole.definitions:search(value, found, finders[name])
    end
  end
  whole.definitions:search(assert(whole.variables):changes(instance), found, {})
  for name, finder in next, finders do
    if finder.is_shared then
      local value = rawget(instance, name)
      shared[name] = { value = value,
        tables = tables_of(whole, instance, value) }
    end
  end
  return shared
end

--- Call this afterwards. Raises an error if there is an orphan.
---@param whole raft.machine.Whole
---@param instance table
---@param shared raft.machine.Shared
function orphans.check(whole, instance, shared)
  local holders, replaced = {}, {}
  for _, name in ipairs(graph.steps(shared)) do
    if rawequal(rawget(instance, name), shared[name].value) then
      holders[name] = shared[name].value
    else
      table.insert(replaced, name)
    end
  end
  if not replaced[1] then
    return
  end
  holders[1] = assert(whole.variables):changes(instance)
  local held = tables_of(whole, instance, holders)
  for _, name in ipairs(replaced) do
    for t in next, shared[name].tables do
      if held[t] then
        error("init shares a table of the field " .. name .. " with a variable"
          .. " or a new field, which would miss the stored one; keep that"
          .. " variable, or let migrate set it after self:restore(image)", 0)
      end
    end
  end
end

return orphans
