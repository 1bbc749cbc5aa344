-- SPDX-License-Identifier: MIT
--
-- forward.lua - has a member pass an admin request to the leader
-- (core/replica/upgrade/request.c).

local core = require "raft.core"

local forward = {}

forward.METHODS = { members = true, set_members = true, transfer = true,
  erase_history = true }

local ANSWER_US = 2 * 1000 * 1000 -- for the member's own list of members
local ELECTION_US = 5 * 1000 * 1000 -- how long to wait for an election to end
local PAUSE_US = 50 * 1000

--- Sends a request to the member: ask(method, params, timeout_us).
---@alias raft.admin.Ask fun(...: any): true?, any, string?, table?

---@param change table the parameter of set_members, with 'voters'
---@return table<integer, string> roles "voters" or "learners", by id
local function roles_of(change)
  local roles = {}
  for _, role in ipairs { "voters", "learners" } do
    for _, member in ipairs(change[role]) do
      roles[type(member) == "table" and member[1] or member] = role
    end
  end
  return roles
end

---@param now raft.admin.Members
---@param change table
---@return boolean
local function has_members(now, change)
  local roles = roles_of(change)
  for _, member in ipairs(now.members) do
    if roles[member.id] ~= (member.learner and "learners" or "voters") then
      return false
    end
    roles[member.id] = nil
  end
  return now.committed and not now.joint and next(roles) == nil
end

--- Waits until the member has a committed configuration of exactly the wanted
--- members.
---@param ask raft.admin.Ask
---@param change table
---@return integer? index of that configuration; nil: it has not come
local function await_members(ask, change)
  local ends = core.now() + ELECTION_US
  repeat
    local ok, now = ask("members", {}, ANSWER_US)
    if ok and has_members(now, change) then
      return now.index
    end
    core.poll({}, {}, PAUSE_US)
  until not ok or core.now() >= ends
end

--- Returns whether the request removes the leader, and can be the cause if the
--- wanted members appear. Only then may a confirmation replace the caller's
--- guard 'expected'.
---@param before raft.admin.Members
---@param change table
---@return boolean
local function may_confirm(before, change)
  return not roles_of(change)[before.leader]
    and not has_members(before, change)
    and before.index <= (change.expected or math.huge)
end

--- Sends a request through a member to the leader.
---@param ask raft.admin.Ask sends a request to the member
---@param method string one of forward.METHODS
---@param params table
---@param timeout_us integer
---@return true?
---@return any answer on failure: the error message
---@return string? code
---@return table? detail
function forward.send(ask, method, params, timeout_us)
  local change = params[1]
  local is_known, before
  if method == "set_members" and change.voters then
    is_known, before = ask("members", {}, ANSWER_US)
  end
  -- The leader ends its connection to a member that it removes, so that member
  -- would never get the answer.
  if is_known and before.role ~= "leader" and not roles_of(change)[before.id]
  then
    return nil, ("member %.0f cannot pass on its own removal: use the directory"
      .. " or the address of another member"):format(before.id), "not_leader"
  end
  local ends, was_sent = core.now() + math.min(ELECTION_US, timeout_us), false
  local may_repeat = method == "members" -- it changes nothing
  while true do
    local ok, answer, code, detail = ask("forward", { method, params },
      timeout_us)
    -- A leader that removes itself gets no answer through. The next leader
    -- confirms the change when it is asked for the same members.
    local index = code == "unknown" and is_known and not was_sent
      and may_confirm(before, change) and await_members(ask, change)
    if index then
      change.expected, ends, was_sent = index, core.now() + ELECTION_US, true
    elseif code == "unknown" and may_repeat then
      ends, may_repeat = core.now() + ELECTION_US, false
    elseif code == "not_leader" and core.now() < ends then
      core.poll({}, {}, PAUSE_US)
    elseif was_sent and not ok then
      return nil, "the members have changed, but no leader has confirmed the"
        .. " request: " .. answer, "unknown"
    else
      return ok, answer, code, detail
    end
  end
end

return forward
