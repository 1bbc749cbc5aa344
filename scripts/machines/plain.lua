-- SPDX-License-Identifier: MIT
--
-- plain.lua - a machine that keeps all keys in one Lua table, for benchmarks.
--
-- Its only command is { "set", key, value }. It has no digest(), so a snapshot
-- that members compare includes a test restore.

local Plain = {}
Plain.__index = Plain

function Plain.new()
  return setmetatable({ map = {} }, Plain)
end

function Plain:apply(command)
  self.map[command[2]] = command[3]
end

function Plain:snapshot()
  return self.map
end

function Plain:restore(image)
  self.map = image
end

return Plain
