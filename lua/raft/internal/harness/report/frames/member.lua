-- SPDX-License-Identifier: MIT
--
-- member.lua - a member as a playback shows it (FrameMember). Such a table
-- never changes; each step makes a new one.

local member = {}

local ROLES = { "follower", "pre_candidate", "candidate", "leader" }

local NONE = {}
local FIRST = { state = "down", role = "", term = 0, vote = 0, leader = 0,
  timer = false, base = 0, last = 0, durable = 0, commit = 0, applied = 0,
  log = NONE, peers = NONE, voters = NONE, outgoing = NONE, learners = NONE,
  votes = NONE, shown = NONE }

-- What a member loses with its process.
local VOLATILE = { "role", "leader", "timer", "commit", "applied", "peers",
  "votes" }

--- Returns a member that has never run.
---@param id integer
---@return FrameMember
function member.new(id)
  return setmetatable({ id = id }, { __index = FIRST })
end

--- Returns the term of an entry; nil if the log does not hold it.
---@param view FrameMember
---@param index integer
---@return integer?
function member.term_at(view, index)
  for i = #view.log, 1, -1 do
    if view.log[i][1] <= index then
      return index <= view.last and view.log[i][2] or nil
    end
  end
end

--- Returns the first index whose entry a member has removed or replaced.
---@param before FrameMember
---@param after FrameMember
---@return integer?
function member.first_removed(before, after)
  local first
  for index = before.last, math.max(before.base, after.base) + 1, -1 do
    if member.term_at(before, index) == member.term_at(after, index) then
      break
    end
    first = index
  end
  return first
end

local function reversed(list)
  local made = {}
  for i = #list, 1, -1 do
    made[#made + 1] = list[i]
  end
  return made
end

--- Returns a member after an item of a step.
---@param before FrameMember
---@param item table of the kind "member" or "program"
---@param now integer
---@return FrameMember
function member.after(before, item, now)
  local after = { id = before.id } ---@type table<string, any>
  for name in pairs(FIRST) do
    after[name] = item[name] or before[name]
  end
  if item.runs then
    after.role, after.log = ROLES[item.role] or item.role, reversed(item.runs)
    after.timer = item.deadline and (before.timer
      and before.timer[2] == item.deadline and before.timer
      or { now, item.deadline }) or false
  elseif item.state == "down" then
    for _, name in ipairs(VOLATILE) do
      after[name] = FIRST[name]
    end
    after.last = math.max(after.base, math.min(after.last, after.durable))
  end
  if after.role ~= before.role or after.term ~= before.term then
    after.votes = after.role:find "candidate$" and { after.id } or NONE
  end
  return after
end

--- Returns a candidate after it has received a vote.
---@param before FrameMember
---@param voter integer
---@return FrameMember
function member.with_vote(before, voter)
  local votes = { voter }
  for _, id in ipairs(before.votes) do
    votes[#votes + 1] = id ~= voter and id or nil
  end
  table.sort(votes)
  return member.after(before, { votes = votes }, 0)
end

local function is_equal(a, b)
  if a == b or type(a) ~= "table" or type(b) ~= "table" then
    return a == b
  end
  for key, value in pairs(a) do
    if value ~= b[key] and not is_equal(value, b[key]) then
      return false
    end
  end
  return #a == #b
end

--- Returns the id and the fields that have changed, or nil if none has.
---@param before FrameMember
---@param after FrameMember
---@return table?
function member.changes(before, after)
  local changes
  for name in pairs(FIRST) do
    local old, new = before[name], after[name]
    if old ~= new and not is_equal(old, new) then
      changes = changes or { id = after.id }
      changes[name] = new
    end
  end
  return changes
end

return member
