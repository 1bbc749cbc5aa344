-- SPDX-License-Identifier: MIT
--
-- invariants.lua - finds the invariants that a machine has stated with
-- service.invariant. It runs in the machine's Lua state, and only in tools.
--
-- A stored version runs its own text of the library. Before 1.7, that text took
-- only the invariants of a service.

local invariants = {}

local getmetatable, ipairs = debug.getmetatable, ipairs
local rawget, type = rawget, type

local function is_service(class)
  return type(class) == "table" and rawget(class, "_parts") ~= nil
end

--- Returns the invariants of a service, and those of a plain machine and of the
--- tables from which it inherits.
---@param loader raft.machine.Loader
---@param class table what the machine's file has returned
---@param meta table? the metatable of its instance
---@return { name: string, check: function }[]
---@return table? library has 'running', and may have 'call_invariant'
function invariants.of(loader, class, meta)
  local library = is_service(meta) and meta and rawget(meta, "service.library")
  local all = library and library.invariants_of(meta) or {}
  local stated = (loader.loaded or {})["raft.service.invariants"]
  local plain, seen = stated and stated.plain, {}
  while plain and type(class) == "table" and not seen[class]
    and not is_service(class) do
    for _, invariant in ipairs(plain.of_part[class] or {}) do
      all[#all + 1] = invariant
    end
    seen[class], class = true, rawget(getmetatable(class) or {}, "__index")
  end
  return all, library or plain
end

--- The same for the machine that is running.
---@param instance table
---@return { name: string, check: function }[]
---@return table? library
function invariants.of_instance(instance)
  local links = debug.getregistry()["raft.links"]
  if not links then
    return {} -- without the sandbox, no machine can load the library
  end
  return invariants.of(links.loader, links.class, getmetatable(instance))
end

return invariants
