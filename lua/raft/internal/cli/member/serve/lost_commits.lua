-- SPDX-License-Identifier: MIT
--
-- lost_commits.lua - the commands with which an operator goes on after a member
-- has stopped because its leader lacks committed entries (core/raft/lost.c).

local shell = require "raft.internal.support.shell"

local lost_commits = {}

local HINT = [[
Writes that were acknowledged are in this directory and not at %s.
Probably a member ran on an older copy of its directory. To see the entries:
  luaraft wal --dir %s dump
Either keep them, and lose what the others have accepted since. Stop all
members, and make a new cluster:
  luaraft recover --dir %s --into %s --lost %s --accept-loss
Or give them up. If the others still accept commands, remove this member:
  luaraft members --dir LEADER --voters %s
If they do not, stop them, and make a new cluster from the leader's directory:
  luaraft recover --dir LEADER --into LEADER.new --lost %s --accept-loss
Serve the new directory, and add members with luaraft join.
]]

-- Lists the ids of the voters other than 'id', as in "1,3".
---@param members table[]
---@param id number?
---@return string
local function voters_but(members, id)
  local ids = {}
  for _, member in ipairs(members) do
    if member.id ~= id and (member.voter or member.outgoing) then
      ids[#ids + 1] = ("%.0f"):format(member.id)
    end
  end
  return table.concat(ids, ",")
end

--- Returns a hint with the commands for both ways out.
---@param raft table the result of require "raft"
---@param dir string the directory of the stopped member
---@param message string with which it has stopped
---@return string
function lost_commits.hint(raft, dir, message)
  -- The member stores only this text, for its next starts (lost_commits.h).
  local leader = message:match "leader (%d+)"
  local ok, found = raft.recover { dir = dir }
  local others = ok and voters_but(found.best.members, found.best.member)
  local here = shell.typed(dir)
  return HINT:format(leader and "member " .. leader .. " (LEADER)" or "LEADER",
    here, here, shell.typed(dir:gsub("(.)/+$", "%1") .. ".new"),
    others or "IDS", others or "IDS",
    ok and leader and voters_but(found.best.members, tonumber(leader)) or "IDS")
end

return lost_commits
