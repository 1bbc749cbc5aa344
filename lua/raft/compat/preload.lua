-- SPDX-License-Identifier: MIT
--
-- preload.lua - makes the old module names work in a checkout. The rock
-- installs a file for each old name instead.

local moved = require "raft.compat.moved" --[[@as table<string, string>]]

for old, new in pairs(moved) do
  package.preload[old] = function () return require(new) end
end

return {}
