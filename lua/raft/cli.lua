-- SPDX-License-Identifier: MIT
--
-- cli.lua - the command luaraft: runs a subcommand.
--
-- Results go to stdout as JSON, messages to stderr. The exit codes are:
--   0    done
--   1    failed or refused
--   2    wrong arguments; serve: the machine's file is missing or wrong
--   3    propose, upgrade: unknown whether it was applied
--   4    internal error of luaraft
--   5    serve: the member was removed from its cluster
--   6    serve: the member's directory is an older copy
--   7    serve: not started, because at its last run the member's state
--        differed from that of the others
--   8    serve: the member has committed entries that the leader lacks
--   75   lock: the lock was lost; otherwise lock passes on its command's code
--   76   lock --every: another host has this period
--   130  interrupted by Ctrl-C; serve, sim and chaos end normally on Ctrl-C

local arguments = require("raft.cli.arguments")
local json = require("raft.support.json")
local parsers = require("raft.cli.parsers")
local prints = require("raft.support.prints")
local shell = require("raft.support.shell")
local limits = require("raft.support.limits")
local signals = require("raft.cli.signals")
local shorten = require("raft.support.shorten")

local cli = {}

cli.OK, cli.FAILED, cli.USAGE, cli.UNKNOWN, cli.INTERNAL = 0, 1, 2, 3, 4
cli.REMOVED, cli.ROLLED_BACK, cli.DIVERGED = 5, 6, 7
cli.INTERRUPTED = 130

-- Error codes after which a proposed command may still be applied. For a query
-- these codes mean plain failure, since a query changes nothing.
local UNKNOWN_CODES = { cancelled = true, timeout = true, unknown = true }

--- The output streams of a subcommand.
---@class raft.cli.Console
---@field out fun(text: string): any, string? writes to stdout; returns nil and
--- a message on failure
---@field err fun(text: string) writes to stderr
---@field progress fun(text: string?)? shows a line on a terminal in place of
--- the previous one; nil removes it
---@field is_terminal (fun(): boolean)? whether a person reads stderr

-- Parses the arguments. Prints any usage error, or the text for --help.
---@return table? given
---@return integer? exit_code if the command ends here
local function parse(raft, console, words)
  local given, message, shown = arguments.read(raft._VERSION, words)
  if shown then
    console.out(shown .. "\n")
    return nil, cli.OK
  elseif not given then
    console.err("luaraft: " .. message .. "\n")
    return nil, cli.USAGE
  end
  return given
end

-- ---- subcommands ---------------------------------------------------------

-- Maps each subcommand name to a function (raft, console, given) that runs it
-- and returns the exit code. 'raft' is the table that require "raft" returns.
local commands = {}

-- Prints why a subcommand failed.
---@return integer exit_code
local function failed(console, what, message, code)
  console.err(("luaraft %s: %s%s\n"):format(what, tostring(message),
    code and " (" .. tostring(code) .. ")" or ""))
  if code == "panic" then
    return cli.INTERNAL
  elseif code == "removed" then
    return cli.REMOVED
  elseif code == "rolled_back" then
    return cli.ROLLED_BACK
  end
  return (what == "propose" or what == "upgrade") and UNKNOWN_CODES[code]
    and cli.UNKNOWN or cli.FAILED
end

-- Prints the result of a request as JSON, or why it failed.
---@return integer exit_code
local function answered(console, what, ok, result, code)
  if not ok then
    return failed(console, what, result, code)
  end
  console.out(json.encode(result) .. "\n")
  return cli.OK
end

function commands.new(_, console, given)
  return require("raft.cli.begin.new").run(console, given, failed)
end

function commands.dev(_, console, given)
  return require("raft.cli.begin.dev.run").run(console, given, failed)
end

function commands.init(raft, console, given)
  local ok, message, code = raft.init {
    id = given.id, dir = given.dir, members = parsers.by_id(given.members),
    name = given.name,
  }
  if not ok then
    return failed(console, "init", message, code)
  end
  console.out(json.encode { dir = given.dir, id = given.id } .. "\n")
  return cli.OK
end

---@param raft table the result of require "raft"
---@param console raft.cli.Console
---@param given table the options
---@return integer exit_code
function commands.move(raft, console, given)
  local ok, message, code = raft.move { dir = given.dir,
    addresses = parsers.by_id(given.addresses) }
  return ok and cli.OK or failed(console, "move", message, code)
end

function commands.serve(raft, console, given, words)
  return require("raft.cli.member.serve").run(raft, console, given, failed, words)
end

-- Calls fn(client) and closes the client afterwards, also after an error.
---@return integer exit_code
local function with_client(raft, console, given, fn)
  local wanted, message, code = require("raft.cli.target").client(given)
  local client
  if wanted then
    client, message, code = raft.client(wanted)
  end
  if not client then
    return failed(console, given.command, message, code)
  end
  local ok, result = pcall(fn, client)
  client:close()
  if not ok then
    error(result, 0)
  end
  return result
end

function commands.propose(raft, console, given)
  local function connect(fn)
    return with_client(raft, console, given, fn)
  end
  return require("raft.cli.client.propose").run(console, given, failed, connect)
end

function commands.watch(raft, console, given)
  return with_client(raft, console, given, function(client)
    return require("raft.cli.client.watch").watch(console, client, given, failed)
  end)
end

function commands.timers(raft, console, given)
  return with_client(raft, console, given, function(client)
    return require("raft.cli.client.watch").timers(console, client, given, failed)
  end)
end

function commands.locks(raft, console, given)
  return with_client(raft, console, given, function(client)
    return require("raft.cli.client.watch").locks(console, client, given, failed)
  end)
end

function commands.lock(raft, console, given, words)
  local function connect(fn)
    return with_client(raft, console, given, fn)
  end
  return require("raft.cli.client.lock.run").run(console, given, words, failed, connect)
end

function commands.query(raft, console, given)
  if given.read ~= "stale" and (given.max_age or given.index) then
    console.err(("luaraft: query: %s needs --read stale\n"):format(
      given.max_age and "--max-age" or "--index"))
    return cli.USAGE
  end
  return with_client(raft, console, given, function(client)
    return answered(console, "query", client:query(given.json.value,
      { timeout = given.timeout, read = given.read,
        max_age = given.max_age, index = given.index, wait = given.wait }))
  end)
end

function commands.status(raft, console, given)
  local run = require("raft.cli.inspect.status.report")[given.command]
  if given.dir then
    return run(console, nil, given, failed)
  end
  return with_client(raft, console, given, function(client)
    return run(console, client, given, failed)
  end)
end

commands.metrics = commands.status

function commands.chaos(_, console, given)
  return require("raft.cli.test.chaos.run").run(console, given)
end

function commands.check(_, console, given)
  return require("raft.cli.test.check.run").run(console, given)
end

function commands.sim(_, console, given)
  return require("raft.cli.test.sim.run").run(console, given)
end

function commands.bugs(_, console, given)
  return require("raft.cli.test.bugs").run(console, given)
end

function commands.files(_, console, given)
  return require("raft.cli.help.files").run(console, given, failed)
end

function commands.man(raft, console, given)
  return require("raft.cli.help.completion").run(console, given,
    arguments.parser(), raft._VERSION)
end

commands.completion = commands.man

function commands.lab(_, console, given)
  return require("raft.cli.learn.lab").run(console, given)
end

function commands.play(_, console, given)
  return require("raft.cli.learn.play").run(console, given)
end

function commands.lint(_, console, given)
  if given.replay or given.memory then
    return require("raft.cli.change.upgrade.report").replay(console, given, failed)
  end
  return require("raft.cli.test.lint").run(console, given)
end

function commands.members(raft, console, given)
  return require("raft.cli.member.join").members(raft, console, given, failed)
end

function commands.transfer(raft, console, given)
  return require("raft.cli.member.join").transfer(raft, console, given, failed)
end

commands["step-down"] = function(raft, console, given)
  return require("raft.cli.member.join").step_down(raft, console, given, failed)
end

function commands.snapshot(raft, console, given)
  return require("raft.cli.member.join").snapshot(raft, console, given, failed)
end

function commands.upgrade(raft, console, given)
  return require("raft.cli.member.join").upgrade(raft, console, given, failed)
end

function commands.join(raft, console, given)
  return require("raft.cli.member.join").join(raft, console, given, failed)
end

function commands.cert(_, console, given)
  return require("raft.cli.member.cert").run(console, given, failed)
end

function commands.wal(raft, console, given)
  return require("raft.cli.inspect.wal").run(raft, console, given, failed)
end

function commands.state(raft, console, given)
  return require("raft.cli.inspect.state").run(raft, console, given, failed)
end

function commands.backup(raft, console, given)
  return require("raft.cli.rescue.backup").run(raft, console, given, failed)
end

commands.restore = commands.backup

function commands.recover(raft, console, given)
  return require("raft.cli.rescue.recover").run(raft, console, given, failed)
end

-- ---- the command ---------------------------------------------------------

local CLEAR = "\27[K" -- terminal code: clears the rest of the line

-- Returns whether stderr is a terminal. This function avoids shell.run, which
-- could lose a Ctrl-C because system(3) ignores SIGINT.
local function is_terminal()
  local pipe = shell.open "test -t 2 && echo yes"
  local answer = pipe:read "*l"
  pipe:close()
  return answer == "yes"
end

local is_on_terminal -- whether stderr is a terminal; nil: not checked yet
local is_shown = false -- whether the terminal shows a line of progress

---@type raft.cli.Console
local STANDARD = {
  is_terminal = is_terminal,
  progress = function(text)
    if is_on_terminal == nil then
      is_on_terminal = is_terminal()
    end
    if is_on_terminal and (text or is_shown) then
      io.stderr:write("\r", text and shorten.keep_first(text, 78) or "", CLEAR)
      io.stderr:flush()
      is_shown = text ~= nil
    end
  end,
  out = function(text)
    local ok, message = io.stdout:write(text)
    if ok then
      ok, message = io.stdout:flush()
    end
    return ok, message
  end,
  err = function(text)
    io.stderr:write(text)
  end,
}

-- These subcommands run the user's Lua code in this process, under a time
-- limit.
local RUNS_USER_CODE = { chaos = true, check = true, lab = true, play = true,
                         sim = true }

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
    local given, code = parse(raft, console, words)
    if not given then
      return code
    end
    command = given.command
    local is_piped = given.view == "-" or given.record == "-"
      or given.junit == "-" or given.tap == "-"
      or given.history == "-" -- then stdout has that file, and nothing else
    console.out = is_piped and console.err or console.out
    if RUNS_USER_CODE[command] then
      limits.set_time_limit(command)
      prints.replace((is_piped or given.json or given.trace == "json")
        and console.err)
    end
    return commands[command](raft, console, given, words)
  end, function(message)
    return limits.is_interrupt(message) and INTERRUPT
      or debug.traceback("luaraft: internal error: " .. tostring(message))
  end)
  if RUNS_USER_CODE[command] then
    limits.set_time_limit(nil)
    prints.restore()
  end
  if not ok and result == INTERRUPT then
    console.err(("luaraft%s: interrupted%s\n"):format(
      command and " " .. command or "",
      command == "propose" and "; the command may still be applied" or ""))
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
