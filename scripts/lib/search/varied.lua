-- SPDX-License-Identifier: MIT
--
-- varied.lua - adds options of the simulator to a profile or a scenario.
--
-- luaraft sim takes such options only from a file. So the search runs a file of
-- one line, which requires this module and returns the result.

local sim = require "raft.sim"

---@param name string a profile, or the path of a scenario in the checkout
---@param more table the options
---@return table|Scenario subject
return function (name, more)
  local stem = name:match "(.*)%.lua$"
  if not stem then
    return sim.mix(sim.profiles[name], more)
  end
  local scenario = require(stem)
  local own = scenario.options
  own.options = sim.mix(own.options or {}, more)
  if type(own.machine) == "string" and own.machine:find "^%.%.?/" then
    own.machine = name:match ".*/" .. own.machine -- the file is elsewhere now
  end
  return scenario
end
