-- SPDX-License-Identifier: MIT
--
-- backup.lua - the subcommands luaraft backup and luaraft restore: their
-- options and output. raft/backup.lua does the work.

local address = require "raft.support.address"
local json = require "raft.support.json"
local output = require "raft.support.output"
local parsers = require "raft.cli.parsers"

local cli_backup = {}

--- Adds the subcommands to the parser of luaraft.
---@param parser table from argparse
---@param read table argument parsers, see raft/cli/arguments.lua
function cli_backup.add(parser, read)
  local backup = parser:command("backup",
    "Save the state of a running cluster to a file, or verify such a file.")
  backup:argument("file", "The backup; - is stdout, or stdin with --verify.")
    :convert(read.file)
  backup:option("--to", "Members of the cluster: host:port,host:port,...")
    :args(1):argname("ADDRESSES"):convert(read.named("--to", address.list))
  backup:option("--dir", "Instead of --to: directory of a member that runs on"
    .. " this computer."):args(1):argname("DIR"):convert(read.directory)
  backup:option("--tls", "Folder with a certificate of the role backup or"
    .. " admin."):args(1):argname("DIR"):convert(read.directory)
  backup:option("--timeout", "How long to wait for each answer: 60s.")
    :args(1):argname("TIME"):convert(read.duration)
  backup:flag("--stale", "Accept a state that no leader confirms as current.")
  backup:flag("--verify", "Check the file instead of writing it.")

  local restore = parser:command("restore",
    "Make the directory of a member of a new cluster from a backup.")
  restore:argument("file", "The backup, the same for all members; - is stdin.")
    :convert(read.file)
  restore:option("--id", "Id of the member, from 1.")
    :args(1):count(1):argname("N"):convert(read.named("--id", address.id))
  restore:option("--dir", "A directory that is missing or empty.")
    :args(1):count(1):argname("DIR"):convert(read.directory)
  restore:option("--members", "All new members: 1=host:port,2=host:port,...")
    :args(1):count(1):argname("MEMBERS")
    :convert(read.named("--members", address.members))
  restore:option("--name", "Name of the new cluster; default: OLD-restored.")
    :args(1):argname("NAME"):convert(read.named("--name", parsers.cluster_name))
end

---@param raft table
---@param given table the options
---@return true?
---@return any info on failure: the error message
---@return string? code
local function perform(raft, given)
  if given.verify then
    return raft.backup.verify(given.file)
  elseif given.command == "backup" then
    return raft.backup.save { file = given.file, to = given.to, tls = given.tls,
      dir = given.dir, stale = given.stale, timeout = given.timeout }
  end
  local members = {}
  for _, member in ipairs(given.members) do
    members[member.id] = member.address
  end
  return raft.backup.restore { file = given.file, dir = given.dir,
    id = given.id, members = members, name = given.name }
end

--- Runs luaraft backup or luaraft restore, and prints the result as JSON.
---@param raft table the result of require "raft"
---@param console raft.cli.Console
---@param given table the options
---@param failed fun(console: raft.cli.Console, what: string, message: string,
--- code: string?): integer
---@return integer exit_code
function cli_backup.run(raft, console, given, failed)
  local ok, info, code = perform(raft, given)
  if not ok then
    return failed(console, given.command, info, code)
  end
  info.time = os.date("!%Y-%m-%dT%H:%M:%SZ", math.floor(info.time_us / 1e6))
  local is_saved = given.command == "backup" and not given.verify
  local has_stdout = not (is_saved and output.is_stdout(given.file))
  local print_text = has_stdout and console.out or console.err
  print_text(json.encode(info) .. "\n")
  return 0
end

return cli_backup
