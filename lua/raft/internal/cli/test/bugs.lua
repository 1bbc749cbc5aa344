-- SPDX-License-Identifier: MIT
--
-- bugs.lua - the command luaraft bugs.

local parsers = require "raft.internal.cli.parsers"

---@class raft.cli.command.bugs: raft.cli.Command
local command = {
  name = "bugs", group = "test",
  summary = "List known bugs of Raft implementations, or show one as a patch.",
  flags = {
    { "verb show", "Print the patch that adds the bug NAME.", args = "?",
      parse = parsers.one_of { "show" }, label = "VERB",
      implied = "list all bugs" },
    { "name", "Name of the bug.", args = "?" },
  },
  exit_codes = {
    [1] = "The patches are not installed.",
    [2] = "Wrong usage, or there is no such bug.",
  },
}

---@type raft.cli.Run
function command.run(console, args)
  return require("raft.internal.cli.test.bugs.run").run(console, args)
end

return command
