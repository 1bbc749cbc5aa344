-- SPDX-License-Identifier: MIT
--
-- shell.lua - shell commands for drivers.

local support_shell = require "raft.internal.support.shell"

local shell = {}

--- Runs a shell command on this host, and returns whether its exit code is 0.
--- It blocks the whole test, so use it where no member runs, as in 'lacks'.
---@param format string the command, with "%s" for each further argument
---@param ... string words, which are quoted for the shell
---@return boolean
function shell.run(format, ...)
  return support_shell.run(format, ...)
end

return shell
