-- SPDX-License-Identifier: MIT
--
-- members.lua - the subcommand luaraft members: its options and output, and its
-- protections against a mistyped list. raft/admin.lua does the work.

local address = require "raft.support.address"
local change = require "raft.support.change"
local core = require "raft.core"
local list = require "raft.support.list"
local target = require "raft.cli.target"

local cli_members = {}

-- How long an operator at a terminal has to cancel the removal of several
-- members.
cli_members.GRACE_US = 5 * 1000 * 1000
local PAUSE_US = 50 * 1000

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

--- Adds the subcommand to the parser of luaraft.
---@param parser table from argparse
---@param read table argument parsers, see raft/cli/arguments.lua
function cli_members.add(parser, read)
  local members = parser:command("members",
    "Show the members of the cluster, or change them.")
  target.add(members, read)
  members:option("--add", "Add these voters, or promote these learners:"
    .. " 4=host:port. Changes go to the leader.")
    :args(1):argname("MEMBERS"):convert(read.named("--add", change.members))
  members:flag("--learner", "With --add: add them without a vote.")
  members:option("--remove", "Remove these members for good: 2,3.")
    :args(1):argname("IDS"):convert(read.named("--remove", ids))
  members:option("--voters", "Change the voters to these: 1,2,4=host:port. New"
    .. " members need an address.")
    :args(1):argname("MEMBERS"):convert(read.named("--voters", change.members))
  members:option("--learners", "With --voters: the members without a vote, or"
    .. " none.")
    :args(1):argname("MEMBERS")
    :convert(read.named("--learners", change.members))
  members:flag("--remove-several", "Do not wait 5 s on a terminal before"
    .. " several members are removed.")
  members:flag("--force", "Do not wait until a majority of the new voters"
    .. " answers. Without one, the cluster stops.")
  members:option("--priorities", "Prefer members with high numbers as leader:"
    .. " 1=200,3=0.")
    :args(1):argname("PRIORITIES")
    :convert(read.named("--priorities", change.priorities))
  members:option("--expected", "Make the change only if the current"
    .. " configuration has this index.")
    :args(1):argname("INDEX"):convert(read.named("--expected", read.number))
  members:option("--lease", "How long a leader may answer reads without asking"
    .. " the others: 200ms; on means 200ms, off means never.")
    :args(1):argname("TIME"):convert(read.named("--lease", lease_time))
  members:option("--drift", "With --lease: the largest error of clock speed,"
    .. " in parts per million.")
    :args(1):argname("PPM"):convert(read.named("--drift", read.number))
  members:option("--timeout", "How long to wait for the change; default 10min.")
    :args(1):argname("TIME"):convert(read.duration)
  members:flag("--json", "Print JSON.")
end

---@param given table the parsed command line
---@return any
local function has_change(given)
  return given.voters or given.add or given.remove or given.lease
    or given.drift or given.priorities
end

---@param given table the parsed command line
---@return string? mistake
local function check(given)
  local needy = given.expected and "--expected" or given.force and "--force"
    or given.remove_several and "--remove-several"
  if (given.add or given.remove) and (given.voters or given.learners) then
    return "expected --add and --remove, or --voters and --learners, got both"
  elseif given.learner and not given.add then
    return "--learner needs --add"
  elseif given.learners and not given.voters then
    return "--learners needs --voters, the list of all voters"
  elseif needy and not has_change(given) then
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
  if member.priority ~= 100 then
    words[#words + 1] = ("priority %d"):format(member.priority)
  end
  if member.lag and member.id ~= leader then
    words[#words + 1] = ("lag %d"):format(member.lag)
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
---@param given table the parsed command line
---@return { voters: table, learners: table }?
---@return string? mistake
local function edited(now, given)
  local sets, named, addresses = { voters = {}, learners = {} }, {}, {}
  for _, member in ipairs(given.add or {}) do
    local pair = type(member) == "table" and member or { member }
    named[pair[1]], addresses[pair[1]] = true, pair[2]
    table.insert(given.learner and sets.learners or sets.voters, member)
  end
  for _, id in ipairs(given.remove or {}) do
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
      .. " keep them"):format(cli_members.GRACE_US / 1e6) or ""))
  local ends = core.now() + cli_members.GRACE_US
  while waits and core.now() < ends do
    core.poll({}, {}, PAUSE_US)
  end
end

---@param operator raft.Admin
---@param console raft.cli.Console
---@param given table the parsed command line
---@return true?
---@return any result on failure: the error message
---@return string? code
---@return table? detail
local function set(operator, console, given)
  local wanted = { voters = given.voters, learners = given.learners,
    lease = given.lease, drift = given.drift, priorities = given.priorities,
    expected = given.expected, timeout = given.timeout,
    remove_several = given.remove_several or false,
    await_majority = not given.force,
    on_wait = function(text)
      console.err(("luaraft members: %s; waiting for them\n"):format(text))
    end }
  if given.add or given.remove then
    local ok, now, code = operator:members()
    if not ok then
      return nil, now, code
    end
    local sets, mistake = edited(now --[[@as raft.admin.Members]], given)
    if not sets then
      return nil, mistake, "invalid"
    end
    wanted.voters, wanted.learners = sets.voters, sets.learners
    -- A change that is in progress may be this one, which is then continued.
    wanted.expected = given.expected or not now.changing and now.index or nil
  end
  local ok, result, code, detail = operator:set(wanted)
  if type(detail) == "table" and detail.removes then
    announce(console, detail.removes)
    wanted.remove_several = true
    ok, result, code, detail = operator:set(wanted)
  end
  if type(detail) == "table" and detail.silent then
    result = result .. "; --force makes the change all the same"
  end
  return ok, result, code, detail
end

--- Runs luaraft members.
---@param raft table the result of require "raft"
---@param console raft.cli.Console
---@param given table the parsed command line
---@param finish fun(...): integer prints the results of a method of raft.Admin
---@return integer exit_code
function cli_members.run(raft, console, given, finish)
  local mistake = check(given)
  if mistake then
    console.err(("luaraft: members: %s\n"):format(mistake))
    return 2
  end
  if has_change(given) then
    return finish(set(raft.admin(target.leader(given)), console, given))
  end
  local ok, now, code = raft.admin(target.of(given)):members()
  if not ok or given.json then
    return finish(ok, now, code)
  end
  show(console, now)
  return 0
end

return cli_members
