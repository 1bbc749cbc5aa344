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
--- tables from which it or its instance inherits.
---@param loader raft.machine.Loader
---@param class table what the machine's file has returned
---@param meta table? the metatable of its instance
---@return table[] invariants each has a 'name' and a function 'check'
---@return table? library has 'running', and may have 'call_invariant'
function invariants.of(loader, class, meta)
  local library = is_service(meta) and meta and rawget(meta, "service.library")
  local all = library and library.invariants_of(meta) or {}
  local stated = (loader.loaded or {})["raft.service.invariants"]
  local plain, seen = stated and stated.plain, {}
  local function add(part)
    if type(part) == "table" and not seen[part] and not is_service(part) then
      seen[part] = true
      for _, invariant in ipairs(plain.of_part[part] or {}) do
        all[#all + 1] = invariant
      end
      add(rawget(getmetatable(part) or {}, "__index"))
    end
  end
  if plain then
    add(class)
    add(meta and rawget(meta, "__index"))
  end
  return all, library or plain
end

--- The same for the machine that is running.
---@param instance table
---@return table[] invariants each has a 'name' and a function 'check'
---@return table? library
function invariants.of_instance(instance)
  local links = debug.getregistry()["raft.links"]
  if not links then
    return {} -- without the sandbox, no machine can load the library
  end
  return invariants.of(links.loader, links.class, getmetatable(instance))
end

return invariants
