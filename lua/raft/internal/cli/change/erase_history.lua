-- SPDX-License-Identifier: MIT
--
-- erase_history.lua - the command luaraft erase-history.

local flags = require "raft.internal.cli.flags"
local parsers = require "raft.internal.cli.parsers"
local target = require "raft.internal.cli.target"

---@class raft.cli.command.erase_history: raft.cli.Command
local command = {
  name = "erase-history", group = "change",
  summary = "Remove all earlier entries and snapshots from every member.",
  flags = {
    flags.ADMIN, flags.CLUSTER,
    { "--timeout TIME", "How long to wait for the members.",
      parse = parsers.duration, implied = "60s" },
  },
  exit_codes = {
    [1] = "Refused, or a member may still hold earlier values.",
  },
  interrupted = "some members may have erased their history; run it again",
  check = target.check_client, -- --dir needs --tls to ask the others
}

local REMAINS = [[
luaraft erase-history: these may still hold a deleted value:
  events of topics, such as the store's "changes": see luaraft drop-events
  the names of topics, which stay when their events are dropped
  timers and tasks, also failed ones, and commands in wait queues
  backups, such as before-version-N.backup on the host that ran an upgrade
  removed members, copies of directories, and freed disk blocks
]]

---@param result raft.admin.Erased
---@return string
local function remains(result)
  if not result.results_until_us then
    return REMAINS
  end
  return REMAINS .. os.date("!  stored results of earlier commands, until"
    .. " %Y-%m-%d %H:%M:%S UTC: erase again after that\n",
    math.ceil(result.results_until_us / 1e6))
end

---@type raft.cli.Run
function command.run(console, args, context)
  local operator = context.raft.admin(target.leader(args))
  local ok, result, code, detail = operator:erase_history {
    timeout = args.timeout, tls = args.tls }
  if ok or code == "incomplete" then
    console.err(remains((ok and result or detail) --[[@as raft.admin.Erased]]))
  end
  return context:finish(ok, result, code, detail)
end

return command
