-- SPDX-License-Identifier: MIT
--
-- watch.lua - the command luaraft watch.

local flags = require "raft.internal.cli.flags"
local target = require "raft.internal.cli.target"

---@class raft.cli.command.watch: raft.cli.Command
local command = {
  name = "watch", group = "client",
  summary = "Print the events of a service's topic, one per line.",
  flags = {
    { "topic", "The topic. The store's topic is `changes`." },
    flags.CLIENT,
    { "--after POSITION", "Begin after this position. `0-0` is before the first"
      .. " event.", implied = "now" },
    { "--prefix TEXT", "Print only events whose key begins with this string." },
  },
  check = target.check_client,
}

---@type raft.cli.Run
function command.run(_, args, context)
  return context:print_each("watch", function(client, on_contact, on_event)
    return client:watch(args.topic, { after = args.after,
      prefix = args.prefix, timeout = args.timeout, on_contact = on_contact },
      on_event)
  end)
end

return command
