-- SPDX-License-Identifier: MIT
--
-- snapshot.lua - the command luaraft snapshot.

local address = require "raft.internal.support.address"
local flags = require "raft.internal.cli.flags"
local target = require "raft.internal.cli.target"

---@class raft.cli.command.snapshot: raft.cli.Command
local command = {
  name = "snapshot", group = "change",
  summary = "Make a running member take a snapshot now.",
  flags = {
    flags.BARE_DIR, flags.ADMIN,
    { "--member N", "With --to: the member that takes the snapshot.",
      parse = address.id, implied = "the leader" },
  },
  check = target.check_member,
}

---@type raft.cli.Run
function command.run(_, args, context)
  local operator = context.raft.admin(target.of(args, args.member))
  return context:finish(operator:snapshot())
end

return command
