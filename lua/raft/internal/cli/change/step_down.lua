-- SPDX-License-Identifier: MIT
--
-- step_down.lua - the command luaraft step-down.

local flags = require "raft.internal.cli.flags"
local target = require "raft.internal.cli.target"

---@class raft.cli.command.step_down: raft.cli.Command
local command = {
  name = "step-down", group = "change",
  summary = "Make the leader step down without a chosen successor.",
  flags = {
    flags.ADMIN,
    { "--json", 'Instead of the word `true`, print `{"leader":N}` if another'
      .. " member leads already, or else `{}`." },
  },
  check = target.check_admin,
}

---@type raft.cli.Run
function command.run(_, args, context)
  local operator = context.raft.admin(target.of(args))
  return context:finish(operator:step_down { with_leader = args.json })
end

return command
