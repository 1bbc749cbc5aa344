-- SPDX-License-Identifier: MIT
--
-- outdated.lua - judges saved calls that have caused no failure.
--
-- Either the bug is fixed, or an edit keeps the calls from reaching it, in
-- which case the test must not pass. The script (script.lua) detects most such
-- edits. A refusal that it tolerates passes with a remark, unless it hits the
-- first of several calls. Then the same handler is tried with other arguments:
-- a fix refuses only some of them, whereas an edit that requires an earlier
-- call, such as a login, refuses all.

local Commands = require "raft.internal.fuzz.generate.commands"
local Runner = require "raft.internal.fuzz.run.runner"

local outdated = {}

local DRAWS_MAX = 300

local function accepts_others(machine, call, caller)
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

---@param script raft.fuzz.Script
---@param machine { machine: string, sandbox: boolean?, options: any }
---@return string? problem the calls prove nothing
---@return string? remark they pass only if a refusal is the fix
function outdated.verdict(script, machine)
  local why, first = script.outdated, script.first
  if not why and first and script.is_early
     and not accepts_others(machine, first.call, first.caller) then
    why = script.refusal
  end
  if why then
    return ("the saved calls are out of date, and no longer reach their"
      .. " situation: %s; edit them, or add may_fail = true to a call that your"
      .. " fix refuses"):format(why)
  elseif script.refusal then
    return nil, script.refusal .. "; if that is your fix, add may_fail = true"
      .. " to the call, or else it no longer reaches its situation"
  end
end

return outdated
