-- SPDX-License-Identifier: MIT
--
-- copy.lua - makes the function raft.copy, for the sandbox and for plain Lua.
-- Its results and steps belong to semantics 10.

local error, rawget, type = error, rawget, type
local metatable_of = debug.getmetatable

local copy = {}

local MARKER = "raft.map" -- what getmetatable shows of an empty map

-- Returns what getmetatable would show in place of a protected metatable.
local function protection_of(value)
  local meta = metatable_of(value)
  return meta and rawget(meta, "__metatable")
end

--- The sandbox passes its own functions, which count the steps, and walk in the
--- same order on all members.
---@param globals { next: function, rawset: function, setmetatable: function }
---@param raft { map: function, null: userdata }
---@return fun(value: any): any
function copy.new(globals, raft)
  local next, rawset = globals.next, globals.rawset
  local setmetatable, map, null = globals.setmetatable, raft.map, raft.null
  return function(value)
    local copies, originals = {}, {}
    local function copy_of(one)
      local kind = type(one)
      if kind ~= "table" and kind ~= "userdata" or one == null then
        return one
      end
      local protection = protection_of(one)
      if protection ~= nil and protection ~= MARKER then
        error("raft.copy: expected plain tables, got a compact map or another"
          .. " value with a protected metatable; copy its items instead", 3)
      elseif kind == "table" and not copies[one] then
        copies[one], originals[#originals + 1] = {}, one
      end
      return copies[one] or one
    end
    local result, done = copy_of(value), 0
    while done < #originals do -- a recursion would limit the depth
      done = done + 1
      local original = originals[done]
      local made, meta = copies[original], metatable_of(original)
      for key, inner in next, original do
        rawset(made, key, copy_of(inner))
      end
      if protection_of(original) then
        map(made)
      elseif meta then
        setmetatable(made, meta)
      end
    end
    return result
  end
end

--- The function raft.copy outside the sandbox.
---@param value any
---@return any
function copy.outside(value)
  return copy.new(_G, require "raft")(value)
end

return copy
