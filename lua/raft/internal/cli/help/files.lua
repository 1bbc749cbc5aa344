-- SPDX-License-Identifier: MIT
--
-- files.lua - the subcommand luaraft files: says where the manual and the
-- examples are installed.

local files = require "raft.internal.support.files"
local parsers = require "raft.internal.cli.parsers"

local NAMES = {}
for i, one in ipairs(files.LIST) do
  NAMES[i] = one.name
end

---@class raft.cli.command.files: raft.cli.Command
local command = {
  name = "files", group = "help",
  summary = "Show where the manual and the examples are.",
  flags = {
    { "name", "Print only this path: " .. table.concat(NAMES, ", ") .. ".",
      args = "?", parse = parsers.one_of(NAMES), label = "NAME" },
  },
}

---@type raft.cli.Run
function command.run(console, args, context)
  for _, one in ipairs(args.name and { args } or files.LIST) do
    local path, message = files.path(one.name)
    if not path then
      return context:fail(message, "not_found")
    end
    console.out((args.name and "" or ("%-10s "):format(one.name)) .. path
      .. "\n")
  end
  return 0
end

return command
