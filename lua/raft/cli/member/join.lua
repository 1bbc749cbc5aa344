-- SPDX-License-Identifier: MIT
--
-- join.lua - the subcommands members, transfer, step-down, snapshot, upgrade
-- and join of luaraft: their options and output. raft/admin.lua does the work.

local address = require "raft.support.address"
local cli_members = require "raft.cli.change.members"
local cli_upgrade = require "raft.cli.change.upgrade.report"
local core = require "raft.core"
local json = require "raft.support.json"
local quantity = require "raft.support.quantity"
local rejoin = require "raft.admin.rejoin"
local replaying = require "raft.cli.replaying"
local target = require "raft.cli.target"

local cli_admin = {}

local RETRY_US = 50 * 1000 -- pause while another change of members is active

-- ---- arguments -------------------------------------------------------------

--- Adds the subcommands to the parser of luaraft.
---@param parser table from argparse
---@param read table argument parsers, see raft/cli/arguments.lua
function cli_admin.add(parser, read)
  cli_members.add(parser, read)
  local transfer = parser:command("transfer",
    "Transfer leadership to another member.")
  target.add(transfer, read)
  transfer:option("--member", "Id of the new leader; default: the leader"
    .. " chooses.")
    :args(1):argname("N"):convert(read.named("--member", address.id))
  local step_down = parser:command("step-down",
    "Make the leader step down without a chosen successor.")
  target.add(step_down, read)
  step_down:flag("--json", 'Instead of the word "true", print {"leader":N} if'
    .. " another member leads already, else {}.")
  local snapshot = parser:command("snapshot",
    "Make a running member take a snapshot now.")
  target.add(snapshot, read)
  snapshot:option("--member", "With --to: this member instead of the leader.")
    :args(1):argname("N"):convert(read.named("--member", address.id))
  snapshot:argument("place", "The same without --dir."):args("?"):hidden(true)
    :convert(read.directory)
  target.add(cli_upgrade.add(parser, read), read)
  local join = parser:command("join",
    "Make the directory of a new member of an existing cluster.")
  join:option("--dir", "A directory that is empty or does not exist.")
    :args(1):count(1):argname("DIR"):convert(read.directory)
  join:option("--id", "Id of the new member; ids cannot be reused.")
    :args(1):count(1):argname("N"):convert(read.named("--id", address.id))
  join:option("--to", "Members of the cluster: host:port,host:port,...")
    :args(1):argname("ADDRESSES")
    :convert(read.named("--to", address.list))
  read.tls(join)
  join:option("--admin", "Directory of the leader: also add the new member.")
    :args(1):argname("DIR"):convert(read.directory)
  join:option("--listen", "With --admin: address of the new member.")
    :args(1):argname("HOST:PORT"):convert(read.address)
  join:flag("--learner", "With --admin: add it without a vote.")
  join:option("--timeout", "With --admin: how long to wait for the change.")
    :args(1):argname("TIME"):convert(read.duration):default("10min")
end

-- ---- output ----------------------------------------------------------------

-- Prints the result of an admin request as JSON, or why it failed.
---@param what string the subcommand
---@param ... any what the method of raft.Admin returned
---@return integer exit_code
local function finish(console, failed, what, ...)
  local ok, result, code, detail = ...
  if ok then
    console.out(json.encode(result) .. "\n")
    return 0
  end
  local leader = code == "not_leader" and type(detail) == "table"
    and detail.leader
  return failed(console, what, result .. (leader
    and (": the leader is member %d at %s"):format(leader,
      detail.address or "?") or ""), code)
end

-- ---- subcommands -----------------------------------------------------------

-- Each public function below runs a subcommand and returns its exit code.
-- 'raft' is the result of require "raft", 'given' is the parsed command line,
-- and failed(console, subcommand, message, code) prints a failure.

--- luaraft members
function cli_admin.members(raft, console, given, failed)
  return cli_members.run(raft, console, given, function(...)
    return finish(console, failed, "members", ...)
  end)
end

--- luaraft transfer
function cli_admin.transfer(raft, console, given, failed)
  return finish(console, failed, "transfer",
    raft.admin(target.leader(given)):transfer(given.member))
end

--- luaraft step-down
function cli_admin.step_down(raft, console, given, failed)
  return finish(console, failed, "step-down",
    raft.admin(target.of(given)):step_down { with_leader = given.json })
end

--- luaraft snapshot
function cli_admin.snapshot(raft, console, given, failed)
  return finish(console, failed, "snapshot",
    raft.admin(target.of(given, given.member)):snapshot())
end

--- luaraft upgrade
function cli_admin.upgrade(raft, console, given, failed)
  if (given.commands or given.memory) and not given.dry_run then
    console.err("luaraft: upgrade: --commands and --memory need --dry-run\n")
    return 2
  elseif given.strict and not given.dry_run then
    console.err("luaraft: upgrade: --strict needs --dry-run\n")
    return 2
  end
  local wanted = cli_upgrade.options(given)
  local clear
  wanted.on_progress, clear = replaying.new(console, "upgrade")
  local ok, result, code, detail = raft.admin(target.of(given)):upgrade(wanted)
  clear()
  if ok and given.dry_run then
    return cli_upgrade.show(console, result, given)
  elseif ok then
    cli_upgrade.warn(console, result)
  elseif tostring(result):find "old state cannot be encoded" then
    result = ("%s; remove the cause with a command, or correct snapshot() and"
      .. " serve FILE --repair %s"):format(result,
        result:match "version (%d+) stays" or "VERSION")
  end
  return finish(console, failed, "upgrade", ok, result, code, detail)
end

-- Returns the current members plus the new member, as options for admin:set.
local function with_new(now, given)
  local sets = { voters = {}, learners = {} }
  for _, member in ipairs(now.members) do
    local set = member.learner and sets.learners or sets.voters
    set[#set + 1] = member.id ~= given.id and member.id or nil
  end
  local set = given.learner and sets.learners or sets.voters
  set[#set + 1] = { given.id, given.listen }
  return sets
end

-- Adding the member is retried after these errors. They mean that another
-- change is in progress, or has completed since the configuration was read.
local IS_TEMPORARY = { busy = true, conflict = true }

-- Adds the new member to the cluster.
local function add_member(raft, console, given, failed)
  local operator = raft.admin(given.admin)
  local ends = core.now() + quantity.duration(given.timeout)
  while true do
    local ok, now, code = operator:members()
    if not ok then
      return failed(console, "join", now, code)
    end
    local sets = with_new(now, given)
    local left = math.max(ends - core.now(), 1)
    local added, result, why, detail = operator:set {
      voters = sets.voters, learners = sets.learners, expected = now.index,
      timeout = ("%.0fus"):format(left) }
    if added or not IS_TEMPORARY[why] or core.now() + RETRY_US > ends then
      return finish(console, failed, "join", added, result, why, detail)
    end
    core.poll({}, {}, RETRY_US)
  end
end

--- luaraft join
function cli_admin.join(raft, console, given, failed)
  if given.admin and not given.listen then
    console.err("luaraft: join: --admin needs --listen, the address of the new"
      .. " member\n")
    return 2
  end
  local ok, message, code = raft.join { id = given.id, dir = given.dir,
    to = given.to, tls = given.tls }
  if not ok and not (given.admin and rejoin.is_repeat(given)) then
    return failed(console, "join", message, code)
  elseif given.admin then
    return add_member(raft, console, given, failed)
  end
  console.out(json.encode { dir = given.dir, id = given.id } .. "\n")
  return 0
end

return cli_admin
