-- SPDX-License-Identifier: MIT
--
-- buckets.lua - like plain.lua, but spreads its keys over many Lua tables.
--
-- Lua doubles a table, or marks it for garbage collection, in one step. With
-- small tables these steps are short, so the benchmarks show the pauses that
-- snapshots add. The last three bytes of a key select its table.

local Buckets = {}
Buckets.__index = Buckets

function Buckets.new()
  return setmetatable({ maps = {} }, Buckets)
end

function Buckets:apply(command)
  local suffix = command[2]:sub(-3)
  local map = self.maps[suffix] or {}
  self.maps[suffix], map[command[2]] = map, command[3]
end

function Buckets:snapshot()
  return self.maps
end

function Buckets:restore(image)
  self.maps = image
end

return Buckets
