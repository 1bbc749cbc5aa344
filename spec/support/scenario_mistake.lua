-- SPDX-License-Identifier: MIT
--
-- scenario_mistake.lua - helpers for specs of the error messages that a wrong
-- scenario causes.

local assert = require("luassert")
local scenario_file = require("raft.internal.harness.scenario.file")
local workshop = require("spec.support.workshop")

local scenario_mistake = {}

--- The error text for an endless loop, which follows the file name and line.
scenario_mistake.LONG = "more than 10000000 instructions without waiting for"
  .. " anything: a loop without end?"

--- Returns the error from loading or running a scenario, with the scenario's
-- path replaced by FILE.
function scenario_mistake.refusal(source)
  local path = workshop.write(source)
  local loaded, message = scenario_file.load(path)
  if loaded then
    local result = loaded:run { seed = 1 }
    assert.is_false(result.ok)
    message = result.violation and result.violation.text
      or "not applicable: " .. tostring(result.not_applicable)
  end
  os.remove(path)
  return (message:gsub(path:gsub("%p", "%%%0"), "FILE"))
end

return scenario_mistake
