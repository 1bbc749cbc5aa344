-- SPDX-License-Identifier: MIT
--
-- bug.lua - switches on a deliberate bug, modelled on a known bug of another
-- Raft implementation, to test whether a scenario finds it. Only builds made by
-- `scripts/bugs build` contain these bugs.

local core = require "raft.core"
local messages = require "raft.internal.support.messages"

local bug = {}

--- Checks that this build contains the named bug.
---@param name string
---@return boolean|nil ok
---@return string|nil message explains how to build with bugs, or suggests a
--- similar name
function bug.check(name)
  local names = {}
  for i, row in ipairs(core.bugs) do
    names[i] = row.name
    if row.name == name then
      return true
    end
  end
  if #names == 0 then
    return nil, "this build has no bugs; in a checkout, run `scripts/bugs"
      .. " build`, then this again with RAFT_BUILD=build/bugs"
  end
  return nil, ('there is no "%s", did you mean "%s"? (luaraft bugs)'):format(
    name, messages.nearest(name, names) or names[1])
end

--- Switches a bug on for all simulations and members that this thread makes
-- later.
---@param name string|nil nil: no bug
---@param level integer|nil stack level at which to report an error; 1 blames
--- the caller's caller, and nil omits the source location
function bug.set(name, level)
  if name then
    local ok, message = bug.check(name)
    if not ok then
      error("option bug: " .. message, level and level + 2 or 0)
    end
  end
  if core.set_bug then
    core.set_bug(name)
  end
end

return bug
