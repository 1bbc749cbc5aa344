-- SPDX-License-Identifier: MIT
--
-- arguments.lua - makes the parser of luaraft from the commands' declarations.
--
-- By default argparse prints messages and exits by itself. This file uses its
-- function pparse instead, which returns errors. --help and --version raise an
-- error that arguments.read catches.

local commands = require "raft.internal.cli.commands"
local parsers = require "raft.internal.cli.parsers"

local arguments = {}

local unpack = rawget(table, "unpack") or rawget(_G, "unpack")

local WIDTH = 80

---@param flag raft.cli.Flag
local function help_of(flag)
  local text = flag[2]
  if flag.implied then
    text = ("%s (default: %s)"):format(text, flag.implied)
  end
  for _, word in ipairs(flag.words or {}) do
    text = ("%s %s: %s"):format(text, word[1], word[2])
  end
  return (text:gsub("`", ""))
end

---@param exit_codes table<integer, string>
local function exit_codes_text(title, exit_codes)
  local lines = { title }
  for code = 0, 255 do
    if exit_codes[code] then
      lines[#lines + 1] = ("   %d: %s"):format(code, exit_codes[code])
    end
  end
  return table.concat(lines, "\n")
end

---@param parser table from argparse
---@param flag raft.cli.Flag
---@param shell string? see arguments.parser
local function add_flag(parser, flag, shell)
  local name, value = commands.split(flag)
  local add = parser.argument
  local choices = flag.choices or shell and parsers.words_of[flag.parse]
  if name:find "^%-" then
    add = value and parser.option or parser.flag
  elseif shell == "bash" then -- argparse completes no arguments there
    for _, word in ipairs(choices or {}) do
      parser:command(word)
    end
  end
  return add(parser, name) {
    description = help_of(flag), argname = value, args = flag.args,
    count = flag.count, default = flag.default, choices = choices,
    convert = flag.parse and parsers.named(flag.label or name, flag.parse),
    hidden = flag.hidden, hidden_name = flag.short, target = flag.key,
    action = flag.action,
  }
end

---@param parser table from argparse
---@param list table flags, with a title
---@param by_name table<string, table> the options of argparse
local function add_titled_group(parser, list, by_name)
  local options = {}
  for i, flag in ipairs(list) do
    options[i] = by_name[commands.split(flag)]
  end
  parser:group(list.title, unpack(options))
end

---@param parent table from argparse
---@param command raft.cli.Verb
---@param shell string?
local function add_command(parent, command, shell)
  local parser, by_name = parent:command(command.name, command.summary), {}
  for _, flag in ipairs(commands.flags(command)) do
    by_name[commands.split(flag)] = add_flag(parser, flag, shell)
  end
  for _, list in ipairs(command.flags or {}) do
    if list.title then
      add_titled_group(parser, list, by_name)
    end
  end
  if command.usage then
    parser:usage(command.usage)
  end
  for _, names in ipairs(command.exclusive or {}) do
    local options = {}
    for i, name in ipairs(names) do
      options[i] = by_name[name]
    end
    parser:mutex(unpack(options))
  end
  for _, verb in ipairs(command.verbs or {}) do
    add_command(parser:command_target "action", verb, shell)
  end
  if command.exit_codes then
    parser:epilog(exit_codes_text("Exit codes, besides those in luaraft"
      .. " --help:", command.exit_codes))
  end
  return parser
end

local function add_groups(parser, shell)
  for _, group in ipairs(commands.GROUPS) do
    local added = {}
    for i, name in ipairs(group) do
      added[i] = add_command(parser, assert(commands.load(name)), shell)
    end
    parser:group(group.title, unpack(added))
  end
end

-- Builds the command line parser of luaraft.
---@param version string?
---@param selection raft.cli.Command? the only command to add; default: all
---@param shell string?
---@return table parser
---@return { text: string? } shown the text for --help or --version, after one
--- of them has ended the parsing
local function parser_of(version, selection, shell)
  local argparse = require("argparse")
  local shown = {}
  local function show(text)
    shown.text = text
    error("shown", 0)
  end
  local parser = argparse("luaraft",
    "Replicate Lua state machines, test clusters under faults, and learn Raft.")
  parser:flag("--version", "Show the version and exit.")
    :action(function()
      show(version or "")
    end)
  parser:require_command(true):command_target("command")
    :help_max_width(WIDTH)
    :epilog(exit_codes_text("Exit codes:", commands.EXIT_CODES))
  if selection then
    add_command(parser, selection)
  else
    add_groups(parser, shell)
  end
  local function with_help(subparser)
    for _, option in ipairs(subparser._options) do
      option:overwrite(false) -- an option given twice is an error
    end
    subparser:add_help { action = function()
      show(subparser:get_help())
    end }
    for _, inner in ipairs(subparser._commands or {}) do
      with_help(inner)
    end
  end
  with_help(parser)
  return parser, shown
end

--- Returns the parser of argparse, with all subcommands.
---@param shell string? the parser serves only this shell's completion
---@return table
function arguments.parser(shell)
  return (parser_of(nil, nil, shell))
end

--- Parses a command line.
---@param version string for --version
---@param words string[]
---@return table? given the options; 'command' is the subcommand
---@return string? message the usage error
---@return string? shown the text for --help or --version
function arguments.read(version, words)
  local selection = commands.load(words[1])
  local parser, shown = parser_of(version, selection)
  local ran, ok, result = pcall(parser.pparse, parser,
    parsers.mark_numbers(words))
  if shown.text then
    return nil, nil, shown.text
  elseif not ran then
    error(ok, 0)
  elseif not ok then
    return nil, parsers.message(result, selection and selection.name)
  end
  local args = parsers.remove_marks(result)
  local check = assert(commands.load(args.command)).check
  local mistake = check and check(args)
  if mistake then
    return nil, args.command .. ": " .. mistake
  end
  return args
end

return arguments
