-- SPDX-License-Identifier: MIT
--
-- members.lua - the subcommand luaraft members: its options and output, and its
-- protections against a mistyped list. raft/admin.lua does the work.

local address = require "raft.internal.support.address"
local change = require "raft.internal.support.change"
local core = require "raft.core"
local flags = require "raft.internal.cli.flags"
local list = require "raft.internal.support.list"
local parsers = require "raft.internal.cli.parsers"
local quantity = require "raft.internal.support.quantity"
local request = require "raft.internal.member.admin.request"
local target = require "raft.internal.cli.target"

-- ---- arguments -------------------------------------------------------------

-- Validates a lease duration, but returns the text, which admin:set expects.
local function lease_time(text)
  local us, message = change.lease(text)
  return us and text, message
end

---@param text string
---@return integer[]?
---@return string? message
local function ids(text)
  return list.read(text, { noun = "member ids", example = "2,3" }, address.id)
end

---@class raft.cli.command.members: raft.cli.Command
local command = {
  name = "members", group = "change",
  summary = "Show the members of the cluster, or change them.",
  flags = {
    flags.ADMIN, flags.CLUSTER,
    { "--add MEMBERS", "Add these voters, or promote these learners:"
      .. " `4=host:port`.", parse = change.members },
    { "--learner", "With --add: add the members without a vote." },
    { "--remove IDS", "Remove these members for good: `2,3`.", parse = ids },
    { "--voters MEMBERS", "Change the voters to these: `1,2,4=host:port`. New"
      .. " members need an address.", parse = change.members },
    { "--learners MEMBERS", "With --voters: all members without a vote, or"
      .. " `none`. A member that is in neither list is removed.",
      parse = change.members, implied = "none" },
    { "--remove-several", "Do not wait 5 s on a terminal before several members"
      .. " are removed." },
    { "--force", "Do not wait until a majority of the new voters answers."
      .. " Without that majority, the cluster stops." },
    { "--priorities PRIORITIES", "Prefer members with high numbers as leader:"
      .. " `1=200,3=0`. A priority is from 0 to 1000.",
      parse = change.priorities, implied = "unchanged, at first 100" },
    { "--expected INDEX", "Make the change only if the current configuration"
      .. " has this index.", parse = parsers.number() },
    { "--lease TIME", "How long a leader may answer reads without asking the"
      .. " others. `on` means 200ms, and `off` means never.",
      parse = lease_time, implied = "unchanged, at first off" },
    { "--drift PPM", "The largest error of a clock's speed that leases allow"
      .. " for, in parts per million.", parse = parsers.number(),
      implied = "unchanged, at first 50000" },
    { "--timeout TIME", "How long to wait for the change.",
      parse = parsers.duration, implied = "10min" },
    { "--json", "Print JSON." },
  },
  exit_codes = {
    [1] = "Refused or failed. After `timeout` or `unknown` the change may still"
      .. " take effect, and can safely be repeated.",
  },
}

-- How long an operator at a terminal has to cancel the removal of several
-- members.
command.GRACE_US = 5 * 1000 * 1000
local PAUSE_US = 50 * 1000

---@param args table the parsed command line
---@return any
local function has_change(args)
  return args.voters or args.add or args.remove or args.lease
    or args.drift or args.priorities
end

---@param args table the parsed command line
---@return string? mistake
function command.check(args)
  local mistake = target.check_admin(args)
  local needy = args.expected and "--expected" or args.force and "--force"
    or args.remove_several and "--remove-several"
  if mistake then
    return mistake
  elseif (args.add or args.remove) and (args.voters or args.learners) then
    return "expected --add and --remove, or --voters and --learners, got both"
  elseif args.learner and not args.add then
    return "--learner needs --add"
  elseif args.learners and not args.voters then
    return "--learners needs --voters, the list of all voters"
  elseif needy and not has_change(args) then
    return needy .. " needs a change such as --voters"
  end
end

-- ---- showing ---------------------------------------------------------------

---@param member table an element of raft.admin.Members.members
---@param leader integer
---@return string
local function member_text(member, leader)
  local words = { ("%-4d %-22s %-8s"):format(member.id, member.address,
    member.learner and "learner" or member.voter and "voter" or "leaves") }
  if member.witness then
    words[#words + 1] = "witness"
  end
  if member.spare then
    words[#words + 1] = "spare"
  elseif member.joining then
    words[#words + 1] = "joining"
  elseif member.priority ~= 100 then
    words[#words + 1] = ("priority %d"):format(member.priority)
  end
  if member.lag and member.id ~= leader then
    words[#words + 1] = member.match == 0 and "lag unknown"
      or ("lag %d"):format(member.lag)
  end
  if member.silent then
    words[#words + 1] = ("SILENT for %.1f s"):format(member.heard_age_us / 1e6)
  end
  if member.unreachable then
    words[#words + 1] = ("(%s)"):format(member.unreachable)
  end
  if member.id == leader then
    words[#words + 1] = "leader"
  end
  return (table.concat(words, " "):gsub("%s+$", ""))
end

-- Prints the result of admin:members() as text.
---@param console raft.cli.Console
---@param now table
local function show(console, now)
  console.out(("configuration %s%s%s%s\n"):format(now.index,
    now.joint and ", joint" or "",
    now.committed and "" or ", not committed",
    now.lease_us > 0 and (", leases of %.14g ms"):format(now.lease_us / 1000)
      or ""))
  for _, member in ipairs(now.members) do
    console.out(member_text(member, now.leader) .. "\n")
  end
  for _, round in ipairs(now.catching_up) do
    console.out(("member %d receives the log: round %d, %d of %d entries\n")
      :format(round.id, round.round, round.match, round.target))
  end
end

-- ---- changing --------------------------------------------------------------

-- Applies --add and --remove to the current members. Both can be repeated: an
-- id that was removed earlier is no mistake. A voter's id with another address
-- is one: the leader would lose that voter, and perhaps its majority.
---@param now raft.admin.Members
---@param args table the parsed command line
---@return { voters: table, learners: table }?
---@return string? mistake
local function edited(now, args)
  local sets, named, addresses = { voters = {}, learners = {} }, {}, {}
  for _, member in ipairs(args.add or {}) do
    local pair = type(member) == "table" and member or { member }
    named[pair[1]], addresses[pair[1]] = true, pair[2]
    table.insert(args.learner and sets.learners or sets.voters, member)
  end
  for _, id in ipairs(args.remove or {}) do
    if id > now.used or named[id] == true then
      return nil, ("--remove: %.0f %s"):format(id,
        named[id] and "is also in --add" or "was never a member")
    end
    named[id] = "removed"
  end
  for _, member in ipairs(now.members) do
    local moved_to = member.voter and addresses[member.id]
    if moved_to and moved_to ~= member.address then
      return nil, ("--add: %.0f is the voter at %s: expected an id above %.0f"
        .. " for a new member; --voters changes an address"):format(member.id,
        member.address, now.used)
    elseif not named[member.id] and (member.voter or member.learner) then
      table.insert(member.learner and sets.learners or sets.voters, member.id)
    end
  end
  return sets
end

-- Lists the members that a change removes, if there are several. On a terminal,
-- leaves the operator time for Ctrl-C.
---@param console raft.cli.Console
---@param removed string[] ids
local function announce(console, removed)
  local waits = console.is_terminal and console.is_terminal()
  console.err(("luaraft members: this removes members %s for good%s\n"):format(
    table.concat(removed, ", "), waits and ("; press Ctrl-C within %.0f s to"
      .. " keep them"):format(command.GRACE_US / 1e6) or ""))
  local ends = core.now() + command.GRACE_US
  while waits and core.now() < ends do
    core.poll({}, {}, PAUSE_US)
  end
end

---@param operator raft.Admin
---@param console raft.cli.Console
---@param args table the parsed command line
---@return true?
---@return any result on failure: the error message
---@return string? code
---@return table? detail
local function set(operator, console, args)
  local membership = { voters = args.voters, learners = args.learners,
    lease = args.lease, drift = args.drift, priorities = args.priorities,
    expected = args.expected, timeout = args.timeout,
    remove_several = args.remove_several or false,
    await_majority = not args.force,
    on_wait = function(text)
      console.err(("luaraft members: %s; waiting for them\n"):format(text))
    end }
  if args.add or args.remove then
    local ok, now, code = operator:members()
    if not ok then
      return nil, now, code
    end
    local sets, mistake = edited(now --[[@as raft.admin.Members]], args)
    if not sets then
      return nil, mistake, "invalid"
    end
    membership.voters, membership.learners = sets.voters, sets.learners
    -- A change that is in progress may be this one, which is then continued.
    membership.expected = args.expected or not now.changing and now.index or nil
  end
  local ok, result, code, detail = operator:set(membership)
  if type(detail) == "table" and detail.removes then
    announce(console, detail.removes)
    membership.remove_several = true
    ok, result, code, detail = operator:set(membership)
  end
  if type(detail) == "table" and detail.silent then
    result = result .. "; --force makes the change all the same"
  end
  return ok, result, code, detail
end

---@type raft.cli.Run
function command.run(console, args, context)
  local timeout_us = args.timeout and quantity.duration(args.timeout)
  local function open(where)
    return request.with_timeout(context.raft.admin(where), timeout_us)
  end
  if has_change(args) then
    return context:finish(set(open(target.leader(args)), console, args))
  end
  local ok, now, code = open(target.of(args)):members()
  if not ok or args.json then
    return context:finish(ok, now, code)
  end
  show(console, now)
  return 0
end

return command
