-- SPDX-License-Identifier: MIT
--
-- status.lua - the command luaraft status.

local flags = require "raft.internal.cli.flags"
local report = require "raft.internal.cli.inspect.status.report"
local target = require "raft.internal.cli.target"

---@class raft.cli.command.status: raft.cli.Command
local command = {
  name = "status", group = "inspect",
  summary = "Show the status of each member.",
  flags = {
    flags.CLIENT,
    { "--long", "Print all details, several lines per member." },
    { "--json", "Print JSON, one line per member." },
  },
  exit_codes = {
    [0] = "At least one member has answered.",
    [1] = "No member has answered.",
  },
  check = target.check_admin,
}

---@type raft.cli.Run
function command.run(console, args, context)
  if args.dir then
    return report.status(console, nil, args, context)
  end
  return context:with_client(function(client)
    return report.status(console, client, args, context)
  end)
end

return command
