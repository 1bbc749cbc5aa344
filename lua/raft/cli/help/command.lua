-- SPDX-License-Identifier: MIT
--
-- command.lua - the subcommands luaraft completion and luaraft man. Both print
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

-- Removes what --help hides, which argparse would offer as completions.
local function remove_hidden(command)
  local shown = {}
  for _, option in ipairs(command._options) do
    if not option._hidden then
      option._aliases = option._public_aliases or option._aliases
      shown[#shown + 1] = option
    end
  end
  command._options = shown
  for _, inner in ipairs(command._commands) do
    remove_hidden(inner)
  end
end

--- Runs luaraft completion or luaraft man.
---@param console raft.cli.Console
---@param given table the options
---@param parser table from argparse, with all subcommands
---@param version string
---@return integer exit_code
function help.run(console, given, parser, version)
  remove_hidden(parser)
  if given.command == "man" then
    console.out(man.page(parser, version))
  else
    console.out(parser["get_" .. given.shell .. "_complete"](parser))
  end
  return 0
end

return help
