-- SPDX-License-Identifier: MIT
--
-- scenario_mistake.lua - helpers for specs of the error messages that a wrong
-- scenario causes.

local assert = require("luassert")
local scenario_file = require("raft.scenario.file")
local workshop = require("spec.workshop")

local scenario_mistake = {}

--- Of a loop that does not end, behind the line where it is.
scenario_mistake.LONG = "more than 10000000 instructions without waiting for"
  .. " anything: a loop without end?"

--- What loading a file, or its run, is refused with; FILE stands for its name.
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
