-- SPDX-License-Identifier: MIT
--
-- trial.lua - finds out why a new machine refuses the first saved call. A fix
-- refuses certain arguments. An edit that asks for some earlier call, such as a
-- login, refuses all of them.

local Commands = require "raft.testing.calls.commands"
local Runner = require "raft.testing.runner"

local trial = {}

local DRAWS_MAX = 300

--- Returns whether a new machine accepts a command with other arguments.
---@param machine { machine: string, sandbox: boolean?, options: any }
---@param call any
---@param caller string?
---@return boolean
function trial.accepts_others(machine, call, caller)
  local options = { machine = machine.machine, seed = 1,
    sandbox = machine.sandbox ~= false, machine_options = machine.options }
  local commands = Commands.new(machine.machine, options)
  local runner = Runner.new(machine.machine, options)
  local handler, is_accepted = commands.handlers:find(call), false
  runner:reset()
  for _ = 1, DRAWS_MAX do
    local other, problem, is_query = commands:draw()
    if is_accepted or problem then
      break
    elseif not is_query and commands.handlers:find(other) == handler then
      local ok, answer = runner:play(runner:step("propose", other, caller))
      is_accepted = ok == true and answer ~= false
    end
  end
  runner:close()
  commands:close()
  return is_accepted
end

return trial
