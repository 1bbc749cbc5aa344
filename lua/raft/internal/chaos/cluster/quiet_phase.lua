-- SPDX-License-Identifier: MIT
--
-- quiet_phase.lua - the end of a run on real processes: all faults end, and
-- then the cluster must settle.
--
-- Members that have lost their disks need not recover. The run fails if two
-- members report different hashes of their command results up to the same log
-- index.

local core = require "raft.core"

---@class RealCluster
local RealCluster = {}

local SETTLE_US = 60 * 1000 * 1000
local PAUSE_US = 20 * 1000 -- pause between two checks

-- ---- agreement ------------------------------------------------------------

-- 'status' has a member's hash of all command results up to some log index.
-- Checks that it equals any hash that was reported earlier for that index.
local function compare(self, status)
  local index = status.result_hash_index
  self.hashes = self.hashes or {}
  local known = self.hashes[index]
  if not known then
    self.hashes[index] = { hash = status.result_hash, id = status.id }
  elseif known.hash ~= status.result_hash then
    self:violate("state machine safety",
      ("members %d and %d have different results up to index %.0f"):format(
        known.id, status.id, index))
  end
end

-- Returns why a member has not converged yet, or nil if it has. 'first' is the
-- status of a member that was checked earlier, with which this one must agree.
-- Ticks and the commands of an application may never end. Then it is enough to
-- have applied index 'goal', which was the leader's last at an earlier look.
local function disagreement_of(member, status, first, goal)
  if not status then
    return ("member %d does not answer: it is %s%s"):format(member.id,
      member.state, member.detail and ", " .. member.detail or "")
  elseif status.leader == 0 then
    return ("member %d has no leader"):format(member.id)
  elseif status.applied >= goal and (not first
         or first.leader == status.leader and first.term == status.term) then
    return nil
  elseif status.applied ~= status.last or status.commit ~= status.last then
    return ("member %d has %.0f entries, %.0f committed, %.0f applied")
      :format(member.id, status.last, status.commit, status.applied)
  elseif first and (first.last ~= status.last
         or first.leader ~= status.leader or first.term ~= status.term) then
    return ("member %d has %.0f entries and follows %.0f, member %d has %.0f"
      .. " and follows %.0f"):format(first.id, first.last, first.leader,
      member.id, status.last, status.leader)
  end
end

-- Returns the last index that the leader had when a member with this status
-- first expected more entries. 'goals' keeps these indexes by term.
local function goal_of(self, status, goals)
  local leader = status and (status.next_tick_us or self:app_names())
    and self.members[status.leader]
  if leader and not goals[status.term] then
    goals[status.term] = (leader:status() or {}).last
  end
  return leader and goals[status.term] or math.huge
end

-- Returns true if all members agree on the leader and have applied the whole
-- log, and no client call is pending. Otherwise returns false and the reason.
local function check_agreement(self, goals)
  local configured, first = self:configured(), nil
  for _, member in ipairs(self.members) do
    if not member.is_lost and (not configured or configured[member.id]) then
      local status = member:status()
      local reason = disagreement_of(member, status, first,
        goal_of(self, status, goals))
      if status and not status.witness then
        compare(self, status)
      end
      if reason then
        return false, reason
      end
      first = first or status
    end
  end
  if self.calls.outstanding > 0 then
    return false, ("%d calls of clients have not ended"):format(
      self.calls.outstanding)
  end
  return true
end

-- ---- waiting for the cluster to recover -----------------------------------

local SETTINGS = { "loss", "duplicate", "reorder", "reorder_us", "corrupt",
  "delay_min_us", "delay_max_us", "tail", "tail_us" }

local function end_faults(self)
  self:heal()
  for _, name in ipairs(SETTINGS) do
    self:set(name, 0)
  end
  if self.hosts then
    self:set("bandwidth", 0)
  end
  for id = 1, self.member_count do
    self:resume(id)
    self:slow(id, 0)
    self:fill(id)
    local ongoing = self.members[id].set_faults
    if ongoing.drift or ongoing.lie then
      self:drift(id, 0)
      self:lie(id)
    end
    self:start(id)
  end
end

-- Restarts stopped members, unless they have lost data or were removed. This is
-- done repeatedly, because a member may exit some time after the fault that
-- caused the exit has ended.
local function start_sound(self)
  for id, member in ipairs(self.members) do
    if not member.is_lost and member.code ~= "removed" then
      self:start(id)
    end
  end
end

--- Ends all faults and waits until all members agree on the leader and the log,
--- and every client call has ended.
---@return boolean ok false: the cluster did not settle, or the run had already
--- ended
function RealCluster:settle()
  if self.violation then
    return false
  end
  end_faults(self)
  self.records:note(self:now(), "sim.settle")
  local ends, ok, why = self:now() + SETTLE_US, false, nil
  local goals = {}
  repeat
    self:advance(self:now() + PAUSE_US)
    start_sound(self)
    if not self.violation then
      ok, why = check_agreement(self, goals)
    end
  until ok or self.violation or self:now() >= ends or core.sim_interrupted()
  if not ok and not self.violation and not core.sim_interrupted() then
    self:violate("liveness", ("a minute after all faults had ended: %s")
      :format(why))
  end
  return self.violation == nil
end

return RealCluster
