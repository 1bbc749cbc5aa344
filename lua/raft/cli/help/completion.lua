-- SPDX-License-Identifier: MIT
--
-- completion.lua - the subcommands luaraft completion and luaraft man. Both print
-- what the parser of the command line defines.

local man = require "raft.cli.help.man"

local help = {}

--- Adds the subcommands to the parser of luaraft.
---@param parser table from argparse
function help.add(parser)
  parser:command("completion", "Print a script that lets a shell complete"
    .. " commands and options.")
    :argument("shell", "bash, zsh or fish."):argname("SHELL")
    :choices { "bash", "zsh", "fish" }
  parser:command("man", "Print the man page: luaraft man | man -l -")
end

--- Runs luaraft completion or luaraft man.
---@param console raft.cli.Console
---@param given table the options
---@param parser table from argparse, with all subcommands
---@param version string
---@return integer exit_code
function help.run(console, given, parser, version)
  if given.command == "man" then
    console.out(man.page(parser, version))
  else
    console.out(parser["get_" .. given.shell .. "_complete"](parser))
  end
  return 0
end

return help
