-- SPDX-License-Identifier: MIT
--
-- restore.lua - the command luaraft restore.

local backup = require "raft.internal.cli.recovery.backup"
local flags = require "raft.internal.cli.flags"
local parsers = require "raft.internal.cli.parsers"
local progress = require "raft.internal.support.progress"

---@class raft.cli.command.restore: raft.cli.Command
local command = {
  name = "restore", group = "recovery",
  summary = "Make the directory of a member of a new cluster from a backup.",
  flags = {
    { "file", "The backup, the same for all members. `-` is stdin.",
      parse = parsers.directory },
    flags.ID, flags.NEW_DIR, flags.MEMBERS,
    { "--name NAME", "Name of the new cluster.", parse = parsers.cluster_name,
      implied = "the old name, followed by `-restored`" },
  },
}

---@type raft.cli.Run
function command.run(console, args, context)
  local report, clear = progress.new(console, "restore")
  local ok, info, code = context.raft.backup.restore { file = args.file,
    dir = args.dir, id = args.id, members = parsers.by_id(args.members),
    name = args.name, on_step = report,
    on_write = progress.announcer(console, "restore", "writing") }
  clear()
  if not ok then
    return context:fail(info, code)
  end
  console.err("luaraft restore: " .. backup.chown_advice(args.dir))
  console.out(backup.describe(info))
  return 0
end

return command
