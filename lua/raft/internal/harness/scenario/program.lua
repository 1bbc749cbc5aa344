-- SPDX-License-Identifier: MIT
--
-- program.lua - prepares a scenario's option 'program' for a run.

local scenario_program = {}

local built = setmetatable({}, { __mode = "k" }) -- commands, by scenario

local function is_go(program)
  return type(program) == "string" and program:find "%.go$" ~= nil
end

--- Returns whether the option 'program' is given, and starts no child process.
---@param program string|function|table|nil
---@return boolean
function scenario_program.is_lua(program)
  return program ~= nil and type(program) ~= "table" and not is_go(program)
end

--- Prepares a program. One in Go is built once for each scenario.
---@param source Scenario
---@param setup table as for prepare in program/host.lua
---@return ProgramStart
function scenario_program.prepare(source, setup)
  if is_go(setup.program) then
    built[source] = built[source]
      or require("raft.internal.harness.program.go")
        .command(setup.dir, setup.program)
    setup.program = built[source]
  end
  return require("raft.internal.harness.program.host").prepare(setup)
end

return scenario_program
