-- SPDX-License-Identifier: MIT
--
-- init.lua - the command luaraft init.

local flags = require "raft.internal.cli.flags"
local json = require "raft.internal.support.json"
local parsers = require "raft.internal.cli.parsers"

---@class raft.cli.command.init: raft.cli.Command
local command = {
  name = "init", group = "member",
  summary = "Make the directory of a new member, before its first start.",
  flags = {
    flags.ID,
    { "--dir DIR", "A directory that is empty or does not exist.", count = 1,
      parse = parsers.directory },
    flags.MEMBERS,
    { "--name NAME", "Name of the cluster, the same for all members. It has at"
      .. " most 63 bytes.", parse = parsers.cluster_name, implied = "raft" },
  },
}

---@type raft.cli.Run
function command.run(console, args, context)
  local ok, message, code = context.raft.init {
    id = args.id, dir = args.dir, members = parsers.by_id(args.members),
    name = args.name,
  }
  if not ok then
    return context:fail(message, code)
  end
  console.out(json.encode { dir = args.dir, id = args.id } .. "\n")
  return 0
end

return command
