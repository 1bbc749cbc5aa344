-- SPDX-License-Identifier: MIT
--
-- completion.lua - the command luaraft completion.

local arguments = require "raft.internal.cli.arguments"

---@class raft.cli.command.completion: raft.cli.Command
local command = {
  name = "completion", group = "help",
  summary = "Print a script that lets a shell complete commands and options.",
  flags = {
    { "shell", "`bash`, `zsh` or `fish`.",
      choices = { "bash", "zsh", "fish" } },
  },
}

---@type raft.cli.Run
function command.run(console, args)
  local parser = arguments.parser(args.shell)
  local script = parser["get_" .. args.shell .. "_complete"](parser)
  -- Without a reply, bash completes files itself, with slashes and quoting.
  console.out((script:gsub('%$%(compgen %-f %-%- "%$cur"%)', "")))
  return 0
end

return command
