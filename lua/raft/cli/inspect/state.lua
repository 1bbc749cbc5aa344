-- SPDX-License-Identifier: MIT
--
-- state.lua - the subcommand luaraft state: its options and output.
-- raft/state.lua does the work.

local address = require "raft.support.address"
local core = require "raft.core"
local parsers = require "raft.cli.parsers"
local quantity = require "raft.support.quantity"
local replaying = require "raft.cli.replaying"
local signals = require "raft.cli.signals"

local cli_state = {}

local ADVICE = "; --from or a smaller PATH is faster, and so is --fields if"
  .. " snapshot() copies the state"

-- The keys of a change, in the order in which they are printed.
local CHANGE_KEYS = { "index", "time", "kind", "version", "client", "session",
  "command", "error", "before", "after" }

local STOP = {} -- is raised when stdout accepts no more

--- Adds the subcommand to the parser of luaraft.
---@param parser table from argparse
---@param read table argument parsers, see raft/cli/arguments.lua
function cli_state.add(parser, read)
  local named = read.named
  local command = parser:command("state",
    "Show the machine's state, or the entries that changed it.")
  command:argument("path", 'A part of the state: orders.17, codes["17"],'
    .. ' hosts["a.example"], _service.timers; default: all of it.')
    :args("?"):argname("PATH")
  command:option("--dir", "Directory of a member, which may be running.")
    :args(1):argname("DIR"):convert(read.directory)
  command:option("--to", "Instead of --dir: members of the cluster,"
    .. " host:port,... Needs --tls and the role admin.")
    :args(1):argname("ADDRESSES"):convert(named("--to", address.list))
  read.tls(command)
  command:option("--member", "With --to: read this member, not the leader.")
    :args(1):argname("N"):convert(named("--member", address.id))
  command:option("--backup", "Instead of --dir: a backup; - is stdin.")
    :args(1):argname("FILE"):convert(read.file)
  command:option("--at", "The state as it was after this entry.")
    :args(1):argname("INDEX"):convert(named("--at", read.number))
  command:flag("--changes", "List the entries that changed PATH, one per line.")
  command:option("--from", "With --changes: the first entry; --at is the last.")
    :args(1):argname("INDEX"):convert(named("--from", read.number))
  command:flag("--all", "Do not cut large tables.")
  command:flag("--fields", "Show the machine's fields as they are, not what its"
    .. " snapshot() returns.")
  command:option("--machine", "The machine's file, if the log lacks its code.")
    :args(1):argname("FILE"):convert(read.file)
  command:flag("--no-sandbox", "Run that file with all of Lua's libraries.")
  command:option("--machine-options", "For that file, as JSON. Never name the"
    .. " files of a member here.")
    :args(1):argname("JSON"):convert(named("--machine-options", parsers.json))
  command:option("--memory", "Memory limit for the copy; default 1GiB.")
    :args(1):argname("SIZE"):convert(named("--memory", quantity.size))
end

---@return string? mistake
local function check(given)
  if given.from and not given.changes then
    return "--from needs --changes"
  elseif given.changes and given.backup then
    return "--changes needs --dir or --to, because a backup has no log"
  elseif (given.no_sandbox or given.machine_options) and not given.machine then
    return "--no-sandbox and --machine-options need --machine"
  end
  return select(2, require("raft.state.path").parse(given.path))
end

---@return raft.state.Options
local function options_of(given)
  return { dir = given.dir, to = given.to, tls = given.tls,
    member = given.member, backup = given.backup, path = given.path,
    at = given.at, from = given.from, fields = given.fields,
    machine = given.machine, sandbox = not given.no_sandbox,
    machine_options = given.machine_options and given.machine_options.value,
    memory = given.memory, shown = given.all and "all" or "cut" }
end

---@param change raft.state.Change
---@return string
local function change_line(change)
  local text, parts = require "raft.state.text", {}
  for _, key in ipairs(CHANGE_KEYS) do
    if change[key] ~= nil then
      parts[#parts + 1] = ('"%s":%s'):format(key, text.line(change[key]))
    end
  end
  if not change.committed then
    parts[#parts + 1] = '"committed":false'
  end
  return "{" .. table.concat(parts, ",") .. "}\n"
end

-- Prints the changes. SIGPIPE has to wait until the temporary copy is removed.
---@return true?
---@return any result as raft.state.changes returns it; nil: stdout has failed
---@return string? code
---@return table? detail
local function print_changes(raft, console, wanted)
  local clear
  wanted.on_progress, clear = replaying.new(console, "state", ADVICE)
  local caught = signals.catch { core.posix.PIPE }
  local has_run, ok, result, code, detail = pcall(raft.state.changes, wanted,
    function(change)
      clear()
      if not console.out(change_line(change)) then
        error(STOP)
      end
    end)
  clear()
  signals.restore(caught)
  if has_run then
    return ok, result, code, detail
  elseif ok ~= STOP then
    error(ok, 0)
  elseif core.posix.take_signal() then
    signals.raise(core.posix.PIPE)
  end
  return nil
end

---@param result raft.state.Result
---@param given table the options
---@return string
local function summary(result, given)
  local what = ("entry %.0f"):format(result.index)
  if result.time_us then
    what = ("%s (%s)"):format(what,
      require("raft.state.time").text(result.time_us))
  end
  if given.backup then
    return ("the backup has the state after %s, and no log"):format(what)
  elseif result.from and result.from > result.index then
    what = "no entries to look at before " .. what
  elseif result.from then
    what = ("%d %s from entry %.0f to %s"):format(result.count,
      result.count == 1 and "change" or "changes", result.from, what)
  else
    what = "the state after " .. what
  end
  return ("%s; the log of member %.0f reaches back to %s"):format(what,
    result.member, result.oldest == 0 and "the beginning"
      or ("the state after entry %.0f"):format(result.oldest))
end

--- Runs luaraft state.
---@param raft table the result of require "raft"
---@param console raft.cli.Console
---@param given table the options
---@param failed function prints a failure, see raft/cli.lua
---@return integer exit_code
function cli_state.run(raft, console, given, failed)
  local mistake = check(given)
  if mistake then
    console.err("luaraft: state: " .. mistake .. "\n")
    return 2
  end
  local ok, result, code, detail
  if given.changes then
    ok, result, code, detail = print_changes(raft, console, options_of(given))
  else
    local wanted = options_of(given)
    local clear
    wanted.on_progress, clear = replaying.new(console, "state")
    ok, result, code, detail = raft.state.read(wanted)
    clear()
    if ok then
      console.out(require("raft.state.text").indented(result.value) .. "\n")
    end
  end
  local known = ok and result or detail
  if known then
    console.err("luaraft state: " .. summary(known, given) .. "\n")
    for _, remark in ipairs(known.remarks) do
      console.err("luaraft state: " .. remark .. "\n")
    end
  end
  if ok then
    return 0
  end
  return result and failed(console, "state", result, code) or 1
end

return cli_state
