-- SPDX-License-Identifier: MIT
--
-- recover.lua - raft.recover: makes a new cluster from one remaining member
-- when a majority is lost permanently.
--
-- Raft cannot continue without a majority. This module reads the directories of
-- the remaining members, finds the one with the latest entries, and copies its
-- log into a new directory, for a new cluster with one member. The given
-- directories are never changed. recover/checks.lua decides whether to refuse
-- the recovery, and core/recover/recover.h makes the new directory.

local bounds = require "raft.internal.member.node.limits"
local checks = require "raft.internal.member.recover.checks"
local configuration = require "raft.internal.support.member.configuration"
local core = require "raft.core"
local diverged = require "raft.internal.member.node.diverged"
local gitignore = require "raft.internal.support.member.gitignore"
local list = require "raft.internal.support.list"
local missing_dir = require "raft.internal.support.member.missing_dir"
local moved = require "raft.internal.member.node.moved"
local options = require "raft.internal.support.options"
local messages = require "raft.internal.support.messages"

local recover = {}

---@class raft.recover.Options
---@field dir string|string[] directories of remaining members, which must be
--- stopped
---@field into string? the directory to make. Without it, the call only reads
--- and compares.
---@field lost integer[]? with 'into': the ids of all voters whose directories
--- are not in 'dir'. It may also name members that have 'lost_up_to'.
---@field accept_loss boolean? must be true with 'into', because acknowledged
--- writes may be lost; default false
---@field accept_second boolean? makes a new cluster even if a cluster recovered
--- from another member is already running; default false
---@field tls string? a directory of certificates, used to check that the lost
--- members are really unreachable
---@field limits table? limits as for raft.node

local RECOVER = {
  accept_loss = { "boolean" },
  accept_second = { "boolean" },
  dir = { "any", required = true },
  into = { "path" },
  limits = { "table" },
  lost = { "table" },
  tls = { "path" },
}

--- What the directory of one remaining member contains.
---@class raft.recover.Survivor
---@field dir string the directory
---@field member integer the member's id
---@field cluster string the cluster's id
---@field incarnation string the random id of this directory
---@field name string name of the cluster
---@field term integer the member's term
---@field last integer index of the last log entry
---@field last_term integer term of the last log entry
---@field last_time integer time of the last log entry, microseconds since 1970
---@field snapshot integer last entry that the newest snapshot covers
---@field configuration_index integer the log index of the latest configuration
---@field members table[] a raft.admin.Member for each member of that
--- configuration. If raft.move gave a member an address that is not committed
--- yet, that is its 'address', and the one in the log is its 'old_address'.
---@field used integer the highest member id that was ever used
---@field damage string? set if the member's machine state is lost, and says
--- why. Such a member cannot be the source of a new cluster, although it can
--- still run in a cluster with healthy members.
---@field lost_up_to integer? set if the log has lost entries that the member
--- had applied, to the last of them. Such a member does not start, so it does
--- not count towards a majority.
---@field wrong_state string? "diverged" or "replay_differs", if the member has
--- found that its state is wrong. A new cluster may inherit that state.

---@class raft.recover.Found
---@field best raft.recover.Survivor the member with the most up-to-date log, of
--- those without 'damage'
---@field ahead raft.recover.Survivor? the member with the latest entries, if
--- those are later than the entries of 'best', and so will be lost
---@field survivors raft.recover.Survivor[] one for each given directory
---@field missing integer[] voters whose directories were not given
---@field majority boolean the members whose directories were given are a
--- majority, so no recovery is needed
---@field made raft.recover.Survivor? describes the new directory, if the option
--- 'into' was given

-- ---- options ---------------------------------------------------------------

local DIRS = { noun = "directories", example = '{ "data/1", "data/2" }' }
local IDS = { noun = "ids of members", example = "{ 2, 3 }" }

-- Returns the option 'dir' as a list. An invalid item raises an error, because
-- skipping it could leave out the member with the latest entries.
local function list_of_dirs(dir)
  local dirs, message = list.read(type(dir) == "table" and dir or { dir },
    DIRS, function (path)
      if type(path) ~= "string" or path == "" then
        return messages.expected("a directory, or a list of them", path)
      end
      return path
    end)
  if dirs and not dirs[1] then
    dirs, message = messages.expected("a directory, or a list of them")
  end
  return dirs or error("raft.recover: option dir: " .. message, 3)
end

local function set_of_ids(lost)
  local set = {}
  local ids, message = list.read(lost or {}, IDS, function (id)
    if type(id) ~= "number" then
      return messages.expected("ids of members", id)
    end
    return id
  end)
  for _, id in ipairs(ids or error("raft.recover: option lost: " .. message,
    3)) do
    set[id] = true
  end
  return set
end

-- ---- the remaining members -------------------------------------------------

---@param members table[]
---@param dir string
local function apply_moves(members, dir)
  for _, move in ipairs(moved.read(dir) or {}) do
    for _, member in ipairs(members) do
      if member.id == move.id and member.address == move.old
         and move.address ~= move.old then
        member.address, member.old_address = move.address, move.old
      end
    end
  end
end

-- Decodes the configuration in a result of core.directory_look.
---@return raft.recover.Survivor
local function read_survivor(dir, survivor)
  local _, value = assert(core.decode(survivor.configuration))
  survivor.dir = dir
  survivor.name = value.name
  survivor.used = value.used
  survivor.members = configuration.members(value)
  apply_moves(survivor.members, dir)
  local last = survivor.members[#survivor.members]
  survivor.used = survivor.used or last.id
  survivor.configuration = nil
  if core.file_look(diverged.path(dir)) then
    survivor.wrong_state = "diverged"
  end
  return survivor
end

-- Returns whether the log of 'survivor' is more up to date than that of
-- 'other', as in an election (Paper 5.4.1).
---@param survivor raft.recover.Survivor
---@param other raft.recover.Survivor
---@return boolean
local function is_later(survivor, other)
  if survivor.last_term ~= other.last_term then
    return survivor.last_term > other.last_term
  end
  return survivor.last > other.last
end

-- Returns the member with the most up-to-date log. In a tie, a member without
-- 'wrong_state' wins, and then the one that comes first in 'survivors'. Members
-- whose machine state is lost ('damage') are skipped.
---@return raft.recover.Survivor?
local function latest(survivors)
  local best
  for _, one in ipairs(survivors) do
    local is_better = not best or is_later(one, best)
      or best.wrong_state and not one.wrong_state and not is_later(best, one)
    if is_better and not one.damage then
      best = one
    end
  end
  return best
end

-- Refuses members of different clusters, and two directories of one member.
---@return table<integer, string>? directories by member id
---@return string? message
---@return string? code
local function check_same_cluster(survivors)
  local seen = {}
  for _, survivor in ipairs(survivors) do
    local first = survivors[1]
    if survivor.cluster ~= first.cluster then
      return nil, ("%s is of cluster %s, %s of cluster %s"):format(first.dir,
        first.cluster, survivor.dir, survivor.cluster), "wrong_cluster"
    elseif seen[survivor.member] then
      return nil, ("%s and %s are both of member %.0f"):format(
        seen[survivor.member], survivor.dir, survivor.member), "invalid"
    end
    seen[survivor.member] = survivor.dir
  end
  return seen
end

-- Returns whether the set of ids 'here' includes a majority of the members that
-- have 'role', or true if no member has that role. 'role' is "voter" or
-- "outgoing". During a change of members these are the new and the old voters,
-- and a majority of each is needed (Diss. 4.3).
local function is_majority(members, role, here)
  local all, there = 0, 0
  for _, member in ipairs(members) do
    if member[role] then
      all = all + 1
      there = there + (here[member.id] and 1 or 0)
    end
  end
  return all == 0 or there * 2 > all
end

-- Finds the directory with the most up-to-date log. Also reports which voters
-- of that log's configuration are missing from 'dirs', and whether the
-- remaining voters are a majority.
---@return raft.recover.Found?
---@return string? message
---@return string? code
---@return table? detail
local function look(dirs, limits)
  local survivors = {}
  for i, dir in ipairs(dirs) do
    local one, message, code = core.directory_look { dir = dir,
      limits = limits }
    if not one then
      return missing_dir.failure(dir, message, code)
    end
    survivors[i] = read_survivor(dir, one)
  end
  local here, message, code = check_same_cluster(survivors)
  if not here then
    return nil, message, code
  end
  local best = latest(survivors)
  if not best then
    return nil, ("%s: %s"):format(dirs[1], survivors[1].damage), "corrupt"
  end
  local report = { best = best, survivors = survivors, missing = {} }
  local can_start = {}
  for _, one in ipairs(survivors) do
    can_start[one.member] = not one.lost_up_to
    if is_later(one, report.ahead or best) then
      report.ahead = one
    end
  end
  report.majority = is_majority(best.members, "voter", can_start)
    and is_majority(best.members, "outgoing", can_start)
  for _, member in ipairs(best.members) do
    if (member.voter or member.outgoing) and not here[member.id] then
      report.missing[#report.missing + 1] = member.id
    end
  end
  return report
end

-- The new log has the survivor's address from the old log. So a move that the
-- old cluster did not commit must go on in the new directory.
---@param best raft.recover.Survivor
---@param into string
---@return true?
---@return string? message
---@return string? code
local function continue_move(best, into)
  for _, member in ipairs(best.members) do
    if member.id == best.member and member.old_address then
      return moved.move { dir = into,
        addresses = { [member.id] = member.address } }
    end
  end
  return true
end

-- ---- raft.recover ----------------------------------------------------------

--- Reads the directories of the remaining members and reports which one has the
-- latest entries. With 'into' it also makes a new directory from that member's
-- log. The member then becomes the only voter of a new cluster. See
-- docs/backup.md#recover-after-losing-the-majority.
--
--   local ok, found = raft.recover { dir = "data/1" }
--   print(found.best.last_term, found.best.last, #found.missing)
--   assert(raft.recover { dir = "data/1", into = "data/1.new",
--     lost = { 2, 3 }, accept_loss = true })
--
---@param opts raft.recover.Options
---@return true?
---@return raft.recover.Found|string? found on failure: the error message
---@return string? code "exists" if 'into' exists, or if a lost member or a
--- recovered cluster answers. "locked" if a member runs in a given directory,
--- and "not_initialised" if one has no log or an unfinished recovery. Others
--- include "cancelled" after Ctrl-C, "invalid" and "corrupt".
---@return table? detail 'missing_dir' names a directory that does not exist
function recover.recover(opts)
  local o = options.check("raft.recover", opts, RECOVER)
  local limits = bounds.limits("raft.recover", o.limits, 2)
  local dirs, lost = list_of_dirs(o.dir), set_of_ids(o.lost)
  local report, message, code, detail = look(dirs, limits)
  if not report then
    return nil, message, code, detail
  elseif not o.into then
    return true, report
  end
  local into = o.into:gsub("(.)/+$", "%1")
  local survivor
  survivor, message, code = checks.check(report, into, lost, o)
  if survivor then
    survivor, message, code = core.directory_recover { dir = report.best.dir,
      into = into, limits = limits }
  end
  if not survivor then
    return nil, message, code
  end
  gitignore.hide_member(into)
  local is_moved
  is_moved, message, code = continue_move(report.best, into)
  if not is_moved then
    return nil, ("%s is complete, but needs luaraft move: %s"):format(into,
      message), code
  end
  report.made = read_survivor(into, survivor)
  return true, report
end

return recover
