-- SPDX-License-Identifier: MIT
--
-- dev.lua - the options of luaraft new and luaraft dev.
--
-- These two come first in --help, so every subcommand loads this file. It
-- therefore requires nothing of cli/dev, which is code for testing.

local parsers = require "raft.cli.parsers"

local project_arguments = {}

--- Adds the subcommands to the parser of luaraft.
---@param parser table from argparse
---@param read table argument parsers, see raft/cli/arguments.lua
function project_arguments.add(parser, read)
  parser:command("new", "Make a project: a small service with its tests.")
    :argument("folder", "Its directory. No file in it is replaced.")
    :argname("DIR"):convert(read.directory)
  local dev = parser:command("dev", "Run three members that follow your edits,"
    .. " and type commands.")
  dev:argument("machine", "A Lua file or a module name (raft.kv); default: the"
    .. " machine in the current directory."):args("?"):argname("FILE")
  dev:option("--keep", "Keep the state in this directory, for the next start.")
    :args(1):argname("DIR"):convert(read.named("--keep", parsers.directory))
  dev:option("--machine-options", "Argument for the machine's new(), as JSON.")
    :args(1):argname("JSON")
    :convert(read.named("--machine-options", parsers.json))
end

return project_arguments
