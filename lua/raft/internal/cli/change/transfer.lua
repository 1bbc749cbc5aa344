-- SPDX-License-Identifier: MIT
--
-- transfer.lua - the command luaraft transfer.

local address = require "raft.internal.support.address"
local flags = require "raft.internal.cli.flags"
local target = require "raft.internal.cli.target"

local function addresses(text)
  if text:find "^%d+$" then
    return nil, "expected addresses, got an id: write --member " .. text
  end
  return address.list(text)
end

---@class raft.cli.command.transfer: raft.cli.Command
local command = {
  name = "transfer", group = "change",
  summary = "Transfer leadership to another member.",
  flags = {
    flags.DIR, flags.with(flags.ADMIN_TO, { parse = addresses }), flags.TLS,
    { "--member N", "Id of the new leader.", parse = address.id,
      implied = "the leader chooses" },
  },
  check = target.check_admin,
}

---@type raft.cli.Run
function command.run(_, args, context)
  local operator = context.raft.admin(target.leader(args))
  return context:finish(operator:transfer(args.member))
end

return command
