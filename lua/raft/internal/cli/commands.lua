-- SPDX-License-Identifier: MIT
--
-- commands.lua - the list of commands, and the form of their declarations.
--
-- A command is the module GROUP/NAME.lua. The parser, --help, the man page and
-- docs/reference/commands are made from its declaration.

local commands = {}

--- A flag or an argument. In its texts, backquotes mark code for the manual.
---@class raft.cli.Flag
---@field [1] string "--json", "--dir DIR", or an argument: "files FILE", "name"
---@field [2] string its meaning
---@field parse (fun(text: string): any, string?)? see parsers.lua
---@field label string? begins the messages of 'parse'; default: the name
---@field default string? is parsed if the flag is absent
---@field implied string? instead: describes the default that 'run' applies
---@field key string? its field in the parsed command line; default: the name
---@field short string? a name of one letter, such as "-w"
---@field words string[][]? the words that it may be, each with its meaning
---@field is_output boolean? the value "-" reserves stdout for this file
---@field args string? as in argparse, like all further fields
---@field count (string|integer)?
---@field choices string[]?
---@field hidden boolean?
---@field action function?

---@class raft.cli.Verb
---@field name string
---@field summary string
---@field usage string? begins --help, in place of the list of all flags
---@field flags table[]? each is a raft.cli.Flag, or a list of them. --help
--- shows a list that has a 'title' as a group.
---@field exclusive string[][]? sets of flags, of which only one may be given
---@field verbs raft.cli.Verb[]? with their own flags; given.action names one
---@field exit_codes table<integer, string>? where they differ from EXIT_CODES

---@alias raft.cli.Run fun(console: raft.cli.Console, given: table,
--- context: raft.cli.Context): integer

---@class raft.cli.Command: raft.cli.Verb
---@field group string
---@field run raft.cli.Run gets the parsed command line, returns the exit code
---@field check (fun(given: table): string?)? returns a mistake of usage
---@field exit_on table<string, integer>? adds to EXIT_ON
---@field interrupted string? what the user must know after Ctrl-C
---@field runs_user_code boolean? in this process, so under a time limit
---@field prints_json (fun(given: table): boolean)? if so, that code prints to
--- stderr; default: with --json

--- In the order of --help.
commands.GROUPS = {
  { name = "project", title = "Getting started", "new", "dev", "stubs" },
  { name = "member", title = "Run members",
    "init", "serve", "bootstrap", "join", "cert" },
  { name = "client", title = "Use a cluster",
    "propose", "query", "watch", "lock", "locks", "timers" },
  { name = "inspect", title = "Inspect a cluster",
    "status", "metrics", "state", "wal" },
  { name = "change", title = "Change a cluster",
    "members", "transfer", "step-down", "snapshot", "upgrade",
    "drop-events", "erase-history" },
  { name = "recovery", title = "Back up and recover",
    "backup", "restore", "move", "recover" },
  { name = "test", title = "Test machines and clusters",
    "test", "sim", "chaos", "check", "lint", "bugs" },
  { name = "learn", title = "Learn", "lab", "play", "maelstrom" },
  { name = "help", title = "Get help", "files", "completion", "man" },
}

commands.EXIT_CODES = {
  [0] = "Done.",
  [1] = "Refused or failed.",
  [2] = "Wrong usage.",
  [4] = "An internal error of luaraft.",
  [130] = "Interrupted by Ctrl-C.",
}

--- The error codes after which the exit code is not 1.
commands.EXIT_ON = { panic = 4, removed = 5, rolled_back = 6 }

--- Loads one command, so that a member has no code for testing or learning.
---@param name string?
---@return raft.cli.Command?
function commands.load(name)
  for _, group in ipairs(commands.GROUPS) do
    for _, known in ipairs(group) do
      if known == name then
        return (require("raft.internal.cli." .. group.name .. "."
          .. known:gsub("%-", "_")))
      end
    end
  end
end

---@param command raft.cli.Verb
---@return raft.cli.Flag[]
function commands.flags(command)
  local all = {}
  for _, item in ipairs(command.flags or {}) do
    for _, flag in ipairs(type(item[1]) == "table" and item or { item }) do
      all[#all + 1] = flag
    end
  end
  return all
end

---@param flag raft.cli.Flag
---@return string name such as "--dir"
---@return string? value such as "DIR"; nil if it takes none
function commands.split(flag)
  local name, value = flag[1]:match "^(%S+) (.+)$"
  if name then
    return name, value
  elseif flag[1]:find "^%-" then
    return flag[1]
  end
  return flag[1], flag[1]:upper()
end

---@param flag raft.cli.Flag
---@return string key of its value in the parsed command line
function commands.key(flag)
  return flag.key or (commands.split(flag):gsub("^%-%-", ""):gsub("%-", "_"))
end

return commands
