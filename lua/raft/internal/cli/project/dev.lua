-- SPDX-License-Identifier: MIT
--
-- dev.lua - the command luaraft dev.

local flags = require "raft.internal.cli.flags"
local parsers = require "raft.internal.cli.parsers"

---@class raft.cli.command.dev: raft.cli.Command
local command = {
  name = "dev", group = "project",
  summary = "Run three members that follow your edits, and type commands.",
  flags = {
    { "machine FILE", "A Lua file, or a module name such as `raft.kv`.",
      args = "?", implied = "the machine in the current directory" },
    { "--keep DIR", "Keep the state in this directory, for the next start.",
      parse = parsers.directory, implied = "a temporary directory" },
    flags.MACHINE_OPTIONS, flags.ADD_ROLLBACK, flags.RENAME, flags.VARIABLES,
    { "--strict", "Exit with 1 if an error, a failed call or a warning was"
      .. " shown. Refusals do not count." },
  },
  exit_codes = {
    [0] = "You have ended it, or its input has ended.",
    [1] = "The cluster cannot start, or has failed. Or --strict has seen an"
      .. " error.",
    [2] = "Wrong usage, or the machine is missing or does not load.",
  },
}

---@type raft.cli.Run
function command.run(console, args, context)
  return require("raft.internal.cli.project.dev.run").run(console, args,
    context)
end

return command
