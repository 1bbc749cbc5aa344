-- SPDX-License-Identifier: MIT
--
-- preload.lua - makes the old module names work in a checkout. The rock
-- installs a file for each old name instead.

local moved = require "raft.compat.moved"
local old_module = require "raft.compat.old_module"

for name in pairs(moved) do
  package.preload[name] = old_module
end

return {}
