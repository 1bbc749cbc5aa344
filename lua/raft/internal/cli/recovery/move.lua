-- SPDX-License-Identifier: MIT
--
-- move.lua - the command luaraft move.

local address = require "raft.internal.support.address"
local parsers = require "raft.internal.cli.parsers"

---@class raft.cli.command.move: raft.cli.Command
local command = {
  name = "move", group = "recovery",
  summary = "Tell a stopped member the new addresses of its cluster.",
  flags = {
    { "--dir DIR", "Directory of the member.", count = 1,
      parse = parsers.directory },
    { "--addresses MEMBERS", "New addresses: `1=host:port,2=host:port`.",
      count = 1, parse = address.members },
  },
}

---@type raft.cli.Run
function command.run(_, args, context)
  local ok, message, code = context.raft.move { dir = args.dir,
    addresses = parsers.by_id(args.addresses) }
  return ok and 0 or context:fail(message, code)
end

return command
