-- SPDX-License-Identifier: MIT
--
-- main.lua - scripts/reference: writes the generated pages that have changed.

local generators = require "scripts.lib.reference.generators"
local ordered = require "raft.ordered"

local names = { ... }
if #names == 0 then
  names = generators.names()
end
for _, name in ipairs(names) do
  for path, text in ordered.pairs(generators.stale(name)) do
    local file = assert(io.open(path, "wb"))
    assert(file:write(text))
    assert(file:close())
    print("wrote " .. path)
  end
end
