-- SPDX-License-Identifier: MIT
--
-- majority.lua - waits until a majority of the voters of a new configuration
-- answers the leader.
--
-- A leader uses a configuration as soon as it has appended it. If no majority
-- of the new voters runs, nothing is committed any more, not even a correction.

local core = require "raft.core"
local request = require "raft.internal.member.admin.request"

local majority = {}

local PAUSE_US = 20 * 1000
local PROBE_US = 2 * 1000 * 1000 -- for an answer at a voter's new address
-- The wait is announced after this time, since even an idle leader has heard
-- from all its followers by then.
local QUIET_US = 1500 * 1000
-- A timeout may be shorter than the time between two heartbeats. So the wait
-- continues for up to this long while the leader calls a member not silent.
local HEARTBEAT_MAX_US = 10 * 1000 * 1000

-- Only an answer to this leader (so 'match' is set) that arrived during the
-- wait counts: a member that has just died does not look silent yet.
---@param member table an element of raft.admin.Members.members
---@param waited_us number
---@return boolean
local function has_answered(member, waited_us)
  local age_us = member.heard_age_us or (member.heard_ms_ago or 0) * 1000
  return (member.match or 0) > 0 and age_us < waited_us
    and not member.disk_full
end

-- Lists the new voters that have not answered. A new member is not among them,
-- because it must catch up before it gets a vote. A member that gets a new
-- address is listed apart, since the leader has not tried it there.
---@param now raft.admin.Members the leader's answer
---@param voters table a result of change.members
---@param waited_us number
---@return string[] ids
---@return boolean is_pending one of them may just be between two heartbeats
---@return table[] moved pairs of an id and a new address
local function silent_among(now, voters, waited_us)
  local known, silent, is_pending, moved = {}, {}, false, {}
  for _, member in ipairs(now.members) do
    known[member.id] = member
  end
  for _, voter in ipairs(voters) do
    local is_pair = type(voter) == "table"
    local member = known[is_pair and voter[1] or voter]
    local is_follower = member and member.id ~= now.leader
    if is_follower and is_pair and voter[2] ~= member.address then
      moved[#moved + 1] = voter
    elseif is_follower and not has_answered(member, waited_us) then
      silent[#silent + 1] = ("%.0f"):format(member.id)
      is_pending = is_pending
        or member.silent == false and member.match > 0 and not member.disk_full
    end
  end
  return silent, is_pending, moved
end

-- A refusal is an answer too: with a member's directory, 'admin' has no
-- certificate.
---@param admin raft.Admin
---@param voter table a pair of an id and an address
---@return boolean
local function answers_at(admin, voter)
  local ok, status, code = request.at(voter[2], admin.tls, "status", {},
    PROBE_US)
  return ok and status.id == voter[1] or code == "denied"
end

---@param now raft.admin.Members
---@param voters table
---@return boolean
local function has_voters(now, voters)
  local wanted, count = {}, 0
  for _, voter in ipairs(voters) do
    wanted[type(voter) == "table" and voter[1] or voter] = true
  end
  for _, member in ipairs(now.members) do
    if member.voter and not wanted[member.id] then
      return false
    end
    count = count + (member.voter and 1 or 0)
  end
  return count == #voters
end

--- Waits until a majority of 'voters' answers. Returns at once if no voter
--- changes or moves, or if the member will refuse the change or has begun it.
---@param admin raft.Admin
---@param voters table a result of change.members
---@param ends number the time, by core.now, at which to give up
---@param on_wait fun(text: string)? is called once if the wait is long
---@return true?
---@return string? message
---@return string? code
---@return table? detail 'silent' lists the voters that do not answer, as texts
function majority.await(admin, voters, ends, on_wait)
  local began = core.now()
  while true do
    local waited_us = core.now() - began
    local ok, now, code, detail = admin:members()
    if not ok then
      return nil, now --[[@as string]], code, detail
    end
    ---@cast now raft.admin.Members
    local silent, is_pending, moved = silent_among(now, voters, waited_us)
    if now.role ~= "leader" or now.changing
       or has_voters(now, voters) and not moved[1] then
      return true
    end
    local needs_moved = (#silent + #moved) * 2 >= #voters
    for _, voter in ipairs(needs_moved and moved or {}) do
      if not answers_at(admin, voter) then
        silent[#silent + 1] = ("%.0f at %s"):format(voter[1], voter[2])
      end
    end
    if not silent[1] or #silent * 2 < #voters then
      return true
    end
    local text = ("no majority of the new voters answers (silent: %s), so the"
      .. " change would stop the cluster"):format(table.concat(silent, ", "))
    if core.now() >= ends
       and not (is_pending and waited_us < HEARTBEAT_MAX_US) then
      return nil, text .. "; nothing was changed", "timeout",
        { silent = silent }
    elseif on_wait and waited_us >= QUIET_US then
      on_wait(text)
      on_wait = nil
    end
    core.poll({}, {}, PAUSE_US)
  end
end

return majority
