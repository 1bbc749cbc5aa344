-- SPDX-License-Identifier: MIT
--
-- recover.lua - the subcommand luaraft recover: its options and output.
-- raft/recover.lua does the work.
--
-- The command compares the logs of the survivors, the members that remain after
-- a majority is lost. Without --into it changes nothing. With --into, it makes
-- the first data directory of a new cluster. It describes that directory on
-- stdout as JSON, and explains on stderr which writes may be lost.
--
-- Ctrl-C lets the current step of the recovery finish. The command then exits
-- with 130 and leaves no new directory. After the last step, Ctrl-C is ignored.

local address = require "raft.internal.support.address"
local backup = require "raft.internal.cli.recovery.backup"
local core = require "raft.core"
local json = require "raft.internal.support.json"
local list = require "raft.internal.support.list"
local parsers = require "raft.internal.cli.parsers"
local shell = require "raft.internal.support.shell"

local INTERRUPTED = 130 -- the shell's exit code for SIGINT

local function id_list(text)
  return list.read(text, { noun = "members", example = "2,3" }, address.id)
end

---@class raft.cli.command.recover: raft.cli.Command
local command = {
  name = "recover", group = "recovery",
  summary = "After the permanent loss of a majority: compare the remaining"
    .. " members, or make a new cluster from one of them.",
  flags = {
    { "--dir DIR", "Directory of a remaining member, which must not run. Repeat"
      .. " the flag for each such member.", count = "+",
      parse = parsers.directory, label = "directory" },
    { "--into NEW", "Make this directory: the first member of a new cluster,"
      .. " with the most up-to-date log. This needs --lost and --accept-loss.",
      parse = parsers.directory, label = "directory",
      implied = "only compare" },
    { "--lost IDS", "Ids of all voters that are lost permanently: `2,3`. It may"
      .. " include those whose log has lost applied entries.",
      parse = id_list },
    { "--accept-loss", "Accept that acknowledged writes may be lost." },
    { "--accept-second", "Make a new cluster although one was already made from"
      .. " another member." },
    { "--tls DIR", "Directory of certificates, to check that the lost members"
      .. " are unreachable.", parse = parsers.directory },
    { "--json", "Print JSON." },
  },
  exit_codes = {
    [130] = "Ctrl-C has ended it, and there is no new directory.",
  },
}

-- ---- output ----------------------------------------------------------------

local function number(value)
  return ("%.0f"):format(value)
end

local function joined(ids)
  local words = {}
  for i, id in ipairs(ids) do
    words[i] = number(id)
  end
  return table.concat(words, ",")
end

local function survivor_text(survivor)
  local text = ("%s: member %s of cluster %s (%s), entries up to %s, the last"
    .. " one of term %s\n"):format(survivor.dir, number(survivor.member),
    survivor.cluster, survivor.name, number(survivor.last),
    number(survivor.last_term))
  if survivor.damage then
    text = text .. ("  its state is lost, so a new cluster cannot be made from"
      .. " it: %s\n"):format(survivor.damage)
  end
  if survivor.lost_up_to then
    text = text .. ("  its log has lost applied entries, up to %s, so it does"
      .. " not start\n"):format(number(survivor.lost_up_to))
  end
  return text
end

local function member_text(member, here)
  return ("%-4s %-22s %-8s %s\n"):format(number(member.id), member.address,
    member.voter and "voter" or member.outgoing and "leaves" or "learner",
    here and "here" or "missing")
end

local LOSS = [[
Acknowledged writes may be lost: those that no member in these directories
received. Writes in them that were never acknowledged become committed.
]]

local MAJORITY = [[
These members are a majority, so nothing needs to be recovered: start them, and
remove the missing members with luaraft members. All acknowledged writes are
there, unless a directory was made again or is an older copy.
If their addresses have changed, run luaraft move for each of them first.
]]

local AHEAD = [[
%s has later entries, up to %s, which a cluster from %s does NOT get,
because its state is lost. To see them: luaraft wal --dir %s dump
]]

local WRONG_STATE = [[
%s has found that its state is WRONG (%s), and a new cluster may
inherit that state. To use another member, leave this directory out.
]]

-- Returns what speaks against a cluster from found.best, or "".
---@param report raft.recover.Found
---@return string
local function warnings(report)
  local best, ahead, text = report.best, report.ahead, ""
  if ahead then
    text = AHEAD:format(ahead.dir, number(ahead.last), best.dir,
      shell.typed(ahead.dir))
  end
  if best.wrong_state then
    text = text .. WRONG_STATE:format(best.dir, best.wrong_state)
  end
  return text
end

local function advice(report)
  if report.majority then
    return MAJORITY
  end
  local best, dirs, lost = report.best, {}, {}
  for i, id in ipairs(report.missing) do
    lost[i] = id
  end
  for i, one in ipairs(report.survivors) do
    dirs[i] = "--dir " .. shell.typed(one.dir)
    if one.lost_up_to then
      lost[#lost + 1] = one.member
    end
  end
  local choice = report.ahead and "%s has the best log that can be used.\n"
    or "%s has the latest entries.\n"
  local condition = "To go on without the lost entries"
  if report.missing[1] then
    condition = ("Missing: %s. If one of them may return, wait for it. If all"
      .. " are lost permanently"):format(joined(report.missing))
  end
  return choice:format(best.dir) .. warnings(report)
    .. ("%s:\n\n  luaraft recover %s --into %s --lost %s --accept-loss\n\n%s")
    :format(condition, table.concat(dirs, " "),
      shell.typed(best.dir:gsub("(.)/+$", "%1") .. ".new"), joined(lost), LOSS)
end

local function show(console, report)
  local here = {}
  for _, one in ipairs(report.survivors) do
    here[one.member] = true
    console.out(survivor_text(one))
  end
  console.out(("configuration %s\n"):format(
    number(report.best.configuration_index)))
  for _, member in ipairs(report.best.members) do
    console.out(member_text(member, here[member.id]))
  end
  console.out(advice(report))
end

local DONE = [[
luaraft recover: made %s from %s.
  Member %s is the only voter of a NEW cluster, %s.
  Its log ends with entry %s of term %s. Acknowledged writes that are not in it
  are LOST. Writes in it that were never acknowledged are committed now.
  Next: start it with luaraft serve, then add members with luaraft join; their
  ids must be above %s.
  With --peers, empty hosts join by themselves, and clients wait for the first.
  Do not start %s or another old directory again: they belong to the
  old cluster, and the new one refuses them (wrong_cluster).
]]

-- Prints a description of the recovered directory.
local function print_made(console, report)
  local best, made = report.best, report.made
  console.err(DONE:format(made.dir, best.dir, number(made.member), made.cluster,
    number(best.last), number(best.last_term), number(made.used), best.dir))
  console.err(warnings(report))
  console.err("  " .. backup.chown_advice(made.dir))
  console.out(json.encode { dir = made.dir, id = made.member,
    cluster = made.cluster, last = made.last, term = made.term } .. "\n")
end

-- ---- the subcommand --------------------------------------------------------

-- Calls raft.recover with Ctrl-C deferred until its current step has finished.
local function recover(raft, args)
  core.sim_interrupt(true)
  local ran, ok, found, code = pcall(raft.recover, { dir = args.dir,
    into = args.into, lost = args.lost, accept_loss = args.accept_loss,
    accept_second = args.accept_second, tls = args.tls })
  core.sim_interrupt(false)
  if not ran then
    error(ok, 0)
  end
  return ok, found, code
end

function command.check(args)
  if not args.into
     and (args.lost or args.accept_loss or args.accept_second) then
    return "--lost, --accept-loss and --accept-second need --into"
  elseif args.into and not (args.lost and args.accept_loss) then
    return "--into needs --lost, the ids of all voters that are lost"
      .. " permanently, and --accept-loss"
  end
end

---@type raft.cli.Run
function command.run(console, args, context)
  local ok, report, code = recover(context.raft, args)
  if not ok and code == "cancelled" then
    console.err("luaraft recover: " .. report .. "\n")
    return INTERRUPTED
  elseif not ok then
    return context:fail(report, code)
  elseif args.into then
    print_made(console, report)
  elseif args.json then
    console.out(json.encode(report) .. "\n")
  else
    show(console, report)
  end
  return 0
end

return command
