-- SPDX-License-Identifier: MIT
--
-- preload.lua - makes the old module names work in a checkout. The rock
-- installs a file for each old name instead.

for old, new in pairs((require "raft.compat.moved")) do
  package.preload[old] = function () return require(new) end
end

return {}
