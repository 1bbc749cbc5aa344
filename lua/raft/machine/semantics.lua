-- SPDX-License-Identifier: MIT
--
-- semantics.lua - the numbered rules of the sandbox.
--
-- A version of a machine names the rules under which it runs, so a newer
-- luaraft changes no result. sandbox.lua makes the rules of number 1 and never
-- changes. Each later number is a function that adds or replaces something,
-- once, before the machine is loaded.
--
-- A new number needs a function here, WIRE_SEMANTICS in
-- core/wire/machine_version.h, and a recording in spec/fixture/semantics.

local semantics = {}

local CHANGES = {
  [2] = function(made)
    local ordered, shown = require "raft.ordered", made.content[made.ordered]
    shown.compact, shown.count = ordered.compact, ordered.count
  end,
}

semantics.NEWEST = 2

--- Changes a new sandbox so that it follows the rules of a number.
---@param made table the result of sandbox.new
---@param number integer
function semantics.apply(made, number)
  for step = 2, number do
    CHANGES[step](made)
  end
end

return semantics
