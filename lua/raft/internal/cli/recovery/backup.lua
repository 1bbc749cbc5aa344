-- SPDX-License-Identifier: MIT
--
-- backup.lua - the command luaraft backup.

local earlier = require "raft.internal.support.backup.earlier"
local flags = require "raft.internal.cli.flags"
local json = require "raft.internal.support.json"
local output = require "raft.internal.support.output"
local parsers = require "raft.internal.cli.parsers"
local progress = require "raft.internal.support.progress"
local shell = require "raft.internal.support.shell"
local target = require "raft.internal.cli.target"

---@class raft.cli.command.backup: raft.cli.Command
local command = {
  name = "backup", group = "recovery",
  summary = "Save the state of a running cluster to a file, or verify such a"
    .. " file.",
  flags = {
    { "file", "The backup. `-` is stdout, or stdin with --verify.",
      parse = parsers.directory },
    flags.TO, flags.DIR,
    { "--tls DIR", "Directory with a certificate of the role backup or admin.",
      parse = parsers.directory, label = "directory" },
    { "--timeout TIME", "How long to wait for each answer.",
      parse = parsers.duration, implied = "60s" },
    { "--stale", "Accept a state that no leader confirms as current." },
    { "--verify", "Check the file instead of writing it." },
  },
}

function command.check(args)
  if not args.verify then
    return target.check_admin(args)
  elseif args.to or args.dir then
    return "expected either --to, --dir or --verify"
  end
end

---@param info table a result of raft.backup
---@return string line of JSON
function command.describe(info)
  info.time = os.date("!%Y-%m-%dT%H:%M:%SZ", math.floor(info.time_us / 1e6))
  return json.encode(info) .. "\n"
end

--- A new directory is closed to all but the user who ran the command.
---@param dir string
---@return string line
function command.chown_advice(dir)
  return ("If the member runs as another user: chown -R USER %s\n")
    :format(shell.typed(dir))
end

---@type raft.cli.Run
function command.run(console, args, context)
  local ok, info, code
  if args.verify then
    ok, info, code = context.raft.backup.verify(args.file)
  else
    local report, clear = progress.new(console, "backup")
    ok, info, code = context.raft.backup.save { file = args.file,
      to = args.to, tls = args.tls, dir = args.dir, stale = args.stale,
      timeout = args.timeout, on_step = report }
    clear()
  end
  if not ok then
    return context:fail(info, code)
  end
  if info.warning then
    console.err(("luaraft backup: warning: %s\n"):format(info.warning))
  end
  if info.kept then
    console.err(("luaraft backup: warning: %s\n"):format(
      earlier.warning(args.file, info.kept)))
  end
  local has_stdout = args.verify or not output.is_stdout(args.file)
  local print_text = has_stdout and console.out or console.err
  print_text(command.describe(info))
  return 0
end

return command
