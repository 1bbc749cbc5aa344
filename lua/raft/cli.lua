-- SPDX-License-Identifier: MIT
--
-- cli.lua - the command luaraft: runs a subcommand.
--
-- Results go to stdout as JSON, messages to stderr. Each subcommand is one
-- module, which cli/commands.lua lists.

local Context = require "raft.internal.cli.context"
local STANDARD = require "raft.internal.cli.console"
local arguments = require "raft.internal.cli.arguments"
local commands = require "raft.internal.cli.commands"
local limits = require "raft.internal.support.user_code.limits"
local prints = require "raft.internal.support.user_code.prints"
local signals = require "raft.internal.cli.signals"

local cli = {}

cli.OK, cli.FAILED, cli.USAGE, cli.UNKNOWN, cli.INTERNAL = 0, 1, 2, 3, 4
cli.REMOVED, cli.ROLLED_BACK, cli.DIVERGED = 5, 6, 7
cli.INTERRUPTED = 130

-- Parses the arguments. Prints any usage error, or the text for --help.
---@return table? given
---@return integer? exit_code if the command ends here
local function parse(raft, console, words)
  local args, message, shown = arguments.read(raft._VERSION, words)
  if shown then
    console.out(shown .. "\n")
    return nil, cli.OK
  elseif not args then
    console.err("luaraft: " .. message .. "\n")
    return nil, cli.USAGE
  end
  return args
end

-- Returns whether a flag sends a file to stdout, which then has nothing else.
local function is_piped(command, args)
  for _, flag in ipairs(commands.flags(command)) do
    if flag.is_output and args[commands.key(flag)] == "-" then
      return true
    end
  end
  return false
end

---@param command raft.cli.Command
local function prepare(command, console, args)
  local has_file = is_piped(command, args)
  if has_file then
    console.out = console.err
  end
  if command.runs_user_code then
    local has_json = args.json
    if command.prints_json then
      has_json = command.prints_json(args)
    end
    limits.set_time_limit(command.name)
    prints.replace((has_file or has_json) and console.err)
  end
end

---@param command raft.cli.Command?
local function interrupted_text(command)
  if not command then
    return "luaraft: interrupted\n"
  end
  return ("luaraft %s: interrupted%s\n"):format(command.name,
    command.interrupted and "; " .. command.interrupted or "")
end

-- A sentinel that replaces the error which Lua raises for Ctrl-C.
local INTERRUPT = {}

--- Runs one command line.
---@param words string[] its arguments, without the name of the command
---@param raft table? replaces the module in tests; default: require "raft"
---@param given_console raft.cli.Console? default: stdout and stderr
---@return integer exit_code
function cli.run(words, raft, given_console)
  raft, given_console = raft or require("raft"), given_console or STANDARD
  signals.prepare()
  local write_error -- the first message from a failed write to stdout
  local console = { err = given_console.err, progress = given_console.progress,
    is_terminal = given_console.is_terminal,
    out = function(text)
      local _, message = given_console.out(text)
      write_error = write_error or message
      return message == nil, message
    end }
  local command
  local ok, result = xpcall(function()
    local args, code = parse(raft, console, words)
    if not args then
      return code
    end
    command = assert(commands.load(args.command))
    prepare(command, console, args)
    return command.run(console, args, Context.new { command = command,
      raft = raft, console = console, args = args, words = words })
  end, function(message)
    return limits.is_interrupt(message) and INTERRUPT
      or debug.traceback("luaraft: internal error: " .. tostring(message))
  end)
  if command and command.runs_user_code then
    limits.set_time_limit(nil)
    prints.restore()
  end
  if not ok and result == INTERRUPT then
    console.err(interrupted_text(command))
    return cli.INTERRUPTED
  elseif not ok then
    console.err(tostring(result) .. "\n")
    return cli.INTERNAL
  elseif write_error then
    console.err("luaraft: cannot write to stdout: " .. tostring(write_error)
      .. "\n")
    return result == cli.OK and cli.FAILED or result
  end
  return result
end

return cli
