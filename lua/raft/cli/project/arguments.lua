-- SPDX-License-Identifier: MIT
--
-- arguments.lua - the options of luaraft new and luaraft dev.
--
-- These two come first in --help, so every subcommand loads this file. It
-- therefore requires nothing of cli/dev, which is code for testing.

local project_arguments = {}

--- Adds the subcommands to the parser of luaraft.
---@param parser table from argparse
---@param read table argument parsers, see raft/cli/arguments.lua
function project_arguments.add(parser, read)
  parser:command("new", "Make a project: a small service with its tests.")
    :argument("folder", "Its directory. No file in it is replaced.")
    :argname("DIR"):convert(read.directory)
end

return project_arguments
