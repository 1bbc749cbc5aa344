-- SPDX-License-Identifier: MIT
--
-- storyteller.lua - runs one story, a scripted scenario, in the simulator.

local assert = require("luassert")
local raft = require("raft")

local storyteller = {}

--- Runs a scenario whose script is the function 'run'. 'more' holds further
-- options of raft.scenario. If the scenario fails, the spec fails with the same
-- message.
function storyteller.tell(run, more)
  local given = { run = run, members = 3 }
  for name, value in pairs(more or {}) do
    given[name] = value
  end
  local result = raft.scenario(given):run { seed = given.seed or 1 }
  assert.is_nil(result.not_applicable)
  assert.is_nil(result.violation and result.violation.name .. ": "
    .. result.violation.text)
  assert.is_true(result.ok, result.unknown)
  return result
end

return storyteller
