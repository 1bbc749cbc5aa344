-- SPDX-License-Identifier: MIT
--
-- files.lua - the subcommand luaraft files: says where the manual and the
-- examples are installed.

local files = require "raft.support.files"

local cli_files = {}

--- Adds the subcommand to the parser of luaraft.
---@param parser table from argparse
---@param read table argument parsers, see raft/cli/arguments.lua
function cli_files.add(parser, read)
  local names = {}
  for i, one in ipairs(files.LIST) do
    names[i] = one.name
  end
  parser:command("files", "Show where the manual and the examples are.")
    :argument("name", "Print only this path: " .. table.concat(names, ", "))
    :args("?"):argname("NAME"):convert(read.named("NAME", read.one_of(names)))
end

--- Runs luaraft files.
---@param console raft.cli.Console
---@param given table the options
---@param failed function prints a failure, see raft/cli.lua
---@return integer exit_code
function cli_files.run(console, given, failed)
  for _, one in ipairs(given.name and { given } or files.LIST) do
    local path, message = files.path(one.name)
    if not path then
      return failed(console, "files", message, "not_found")
    end
    console.out((given.name and "" or ("%-10s "):format(one.name)) .. path
      .. "\n")
  end
  return 0
end

return cli_files
