-- SPDX-License-Identifier: MIT
--
-- state.lua - the subcommand luaraft state: its options and output.
-- raft/state.lua does the work.

local address = require "raft.internal.support.address"
local core = require "raft.core"
local flags = require "raft.internal.cli.flags"
local parsers = require "raft.internal.cli.parsers"
local progress = require "raft.internal.support.progress"
local replaying = require "raft.internal.cli.replaying"
local signals = require "raft.internal.cli.signals"
local target = require "raft.internal.cli.target"

local ADVICE = "; --from or a smaller PATH is faster, and so is --fields if"
  .. " snapshot() copies the state"

-- The keys of a change, in the order in which they are printed.
local CHANGE_KEYS = { "index", "time", "kind", "version", "client", "session",
  "command", "error", "before", "after" }
local INVARIANT_KEYS = { "name", "holds", "file", "line", "message" }

local BUFFER_BYTES = 64 * 1024
local STOP = {} -- is raised when stdout accepts no more

local function index_or_time(text)
  local value = tonumber(text) or text
  local ok, message =
    require("raft.internal.member.state.moment").read(value, 1)
  return ok and value, message
end

---@class raft.cli.command.state: raft.cli.Command
local command = {
  name = "state", group = "inspect",
  summary = "Show the machine's state, or the entries that changed it.",
  flags = {
    { "path", 'A part of the state: `orders.17`, `codes["17"]`,'
      .. ' `hosts["a.example"]`, `_service.timers`.', args = "?",
      implied = "all of it" },
    flags.STORED_DIR, flags.ADMIN_TO, flags.TLS,
    { "--member N", "With --to: read this member.", parse = address.id,
      implied = "the leader" },
    { "--backup FILE", "Instead of --dir: read a backup. `-` is stdin.",
      parse = parsers.directory, label = "file" },
    { "--at WHEN", "Show the state after the entry with this index, or at a"
      .. " time: `'1h ago'`, `2031-05-17T09:30Z`. With --changes: the last"
      .. " entry to look at.", parse = index_or_time,
      implied = "the latest entry" },
    { "--changes", "List the entries that changed PATH, one per line." },
    { "--from WHEN", "With --changes: the first entry to look at, as an index"
      .. " or a time.", parse = index_or_time,
      implied = "as far back as the log reaches" },
    { "--check", "Run the machine's invariants on the state. The exit code is 1"
      .. " if one is broken." },
    { "--all", "Do not cut large tables." },
    { "--records", "Export the collection PATH, one record on each line." },
    { "--fields", "Show the machine's fields as they are, not what its"
      .. " `snapshot()` returns." },
    { "--machine FILE", "The machine's file, if the log lacks its code.",
      parse = parsers.directory, label = "file" },
    { "--no-sandbox", "With --machine: run it with all of Lua's libraries." },
    { "--machine-options JSON", "With --machine: the argument of its `new()`."
      .. " Never name a member's files in it, since the replay could write to"
      .. " them.", parse = parsers.json },
    flags.REPLAY_MEMORY,
  },
}

local function check_source(args)
  if not args.backup then
    return target.check_member(args)
  elseif args.to or args.dir or args.tls or args.member then
    return "expected either --to, --dir or --backup"
  end
end

function command.check(args)
  local mistake = check_source(args)
  if mistake then
    return mistake
  elseif args.from and not args.changes then
    return "--from needs --changes"
  elseif args.check and (args.path or args.changes or args.fields) then
    return "--check takes no PATH, --changes or --fields"
  elseif args.records and (not args.path or args.changes or args.fields)
  then
    return "--records needs a PATH, and takes no --changes or --fields"
  elseif args.changes and args.backup then
    return "--changes needs --dir or --to, because a backup has no log"
  elseif (args.no_sandbox or args.machine_options) and not args.machine then
    return "--no-sandbox and --machine-options need --machine"
  end
  return select(2, require("raft.internal.member.state.path").parse(args.path))
end

---@return raft.state.Options
local function options_of(args)
  return { dir = args.dir, to = args.to, tls = args.tls,
    member = args.member, backup = args.backup, path = args.path,
    at = args.at, from = args.from, fields = args.fields,
    machine = args.machine, sandbox = not args.no_sandbox,
    machine_options = args.machine_options and args.machine_options.value,
    memory = args.memory,
    shown = args.records and "records" or args.all and "all" or "cut" }
end

-- Returns the members of a JSON object, in the order of 'keys'.
local function parts_of(object, keys)
  local text, parts = require "raft.internal.member.state.text", {}
  for _, key in ipairs(keys) do
    if object[key] ~= nil then
      parts[#parts + 1] = ('"%s":%s'):format(key, text.line(object[key]))
    end
  end
  return parts
end

---@param change raft.state.Change
---@return string
local function change_line(change)
  local parts = parts_of(change, CHANGE_KEYS)
  if not change.committed then
    parts[#parts + 1] = '"committed":false'
  end
  return "{" .. table.concat(parts, ",") .. "}\n"
end

-- Returns a function that collects pieces of text, and one that prints them.
-- Only whole lines are printed, since a terminal also shows the progress.
local function buffered(out)
  local parts, bytes = {}, 0
  local function flush()
    if bytes > 0 then
      out(table.concat(parts))
      parts, bytes = {}, 0
    end
  end
  return function(text)
    parts[#parts + 1], bytes = text, bytes + #text
    if bytes >= BUFFER_BYTES and text:sub(-1) == "\n" then
      flush()
    end
  end, flush
end

-- Prints the value or its changes, and returns the results of raft.state.
---@param out fun(text: string)
local function inspect(raft, args, options, out)
  if args.changes then
    return raft.state.changes(options, function(change)
      out(change_line(change))
    end)
  elseif args.check then
    return raft.state.check(options)
  end
  local flush
  options.print, flush = buffered(out)
  local ok, result, code, detail = raft.state.read(options)
  flush()
  return ok, result, code, detail
end

-- Runs 'inspect'. SIGPIPE has to wait until the temporary copy is removed.
---@return true?
---@return any result as raft.state returns it; nil: stdout has failed
---@return string? code
---@return table? detail
local function inspect_with_progress(raft, console, args)
  local wanted = options_of(args)
  local clear
  wanted.on_progress, clear, wanted.on_step = replaying.new(console, "state",
    args.changes and ADVICE or nil)
  wanted.on_load = progress.announcer(console, "state", "loading")
  local count = progress.counter(wanted.on_step, "printed")
  local caught = signals.catch { core.posix.PIPE }
  local has_run, ok, result, code, detail = pcall(inspect, raft, args, wanted,
    function(text)
      clear()
      if select(2, console.out(text)) then
        error(STOP)
      elseif #text >= BUFFER_BYTES and not args.changes then
        count(text)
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
---@param args table the options
---@return string
local function summary(result, args)
  local what = ("entry %.0f"):format(result.index)
  if result.time_us then
    what = ("%s (%s)"):format(what,
      require("raft.internal.member.state.time").text(result.time_us))
  end
  if args.backup then
    return ("the backup has the state after %s, and no log"):format(what)
  elseif result.from and result.from > result.index then
    what = ("no entries to look at %s %s"):format(
      args.from and "after" or "before", what)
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

---@type raft.cli.Run
function command.run(console, args, context)
  local ok, result, code, detail = inspect_with_progress(context.raft, console,
    args)
  if ok and args.check then
    for _, one in ipairs(result.invariants) do
      console.out(("{%s}\n"):format(
        table.concat(parts_of(one, INVARIANT_KEYS), ",")))
    end
  end
  local known = ok and result or detail
  if known then
    console.err("luaraft state: " .. summary(known, args) .. "\n")
    for _, remark in ipairs(known.remarks) do
      console.err("luaraft state: " .. remark .. "\n")
    end
  end
  if ok and args.check and result.broken > 0 then
    console.err(("luaraft state: broken invariants: %d of %d\n"):format(
      result.broken, #result.invariants))
    return 1
  elseif ok then
    return 0
  end
  return result and context:fail(result, code) or 1
end

return command
