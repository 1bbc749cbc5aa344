-- SPDX-License-Identifier: MIT
--
-- replaying.lua - shows on stderr how far a command has replayed a log.

local progress = require "raft.internal.support.progress"

local replaying = {}

--- Makes the function for the option on_progress.
---@param console raft.cli.Console
---@param command string such as "state"
---@param advice string? ends the first line
---@return fun(index: integer, last: integer) on_progress
---@return fun() clear must be called before anything else is printed
---@return fun(format: string, ...: any) report for steps other than the replay
function replaying.new(console, command, advice)
  local report, clear = progress.new(console, command, advice)
  local function on_progress(index, last)
    report("at entry %.0f of %.0f", index, last)
  end
  return on_progress, clear, report
end

return replaying
