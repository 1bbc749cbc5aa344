-- SPDX-License-Identifier: MIT
--
-- losses.lua - the faults of member processes that lose stored data, and their
-- limits. core/sim/faults/loss_limit.h has the same rules for the simulator.

local chaos_disk = require "raft.internal.chaos.disk"
local file_tree = require "raft.internal.support.file_tree"
local shell = require "raft.internal.support.shell"

---@class RealCluster
local RealCluster = {}

--- Counts the members whose disks have lost data.
---@return integer
function RealCluster:count_lost()
  local count = 0
  for _, member in ipairs(self.members) do
    count = count + (member.is_lost and 1 or 0)
  end
  return count
end

--- Returns whether it is safe to destroy a member's disk. The other members
--- must still form a quorum. They must also have stored this member's
--- incarnation (the id of its data directory), so that they can detect that the
--- directory was replaced.
---@param id integer
---@return boolean
---@return string? obstacle see backend/interface.lua
---@return integer? stranger
function RealCluster:may_lose(id)
  local at_risk = 0
  for _, member in ipairs(self.members) do
    at_risk = at_risk + ((member.is_lost or member.has_lied) and 1 or 0)
  end
  if self.members[id].is_lost or self.members[id].has_lied then
    return false, "lost"
  elseif self.has_changed then
    return false, "changed"
  elseif (at_risk + 1) * 2 >= self.founders then
    return false, "quorum"
  end
  for _, other in ipairs(self.members) do
    if other.id ~= id and other.id <= self.founders and not other.is_lost
       and not chaos_disk.peers(other.dir)[id] then
      return false, "unmet", other.id
    end
  end
  return true
end

--- Notes what a lying disk should keep, before its process ends.
---@param member MemberProcess
function RealCluster:note_promises(member) -- luacheck: no self
  if member.has_lied and member.process then
    member.promised = member:status()
  end
end

--- Compares that note with the directory, before the member starts again.
--- Without a note, the disk is assumed to have lost data.
---@param member MemberProcess
function RealCluster:check_promises(member) -- luacheck: no self
  if member.has_lied and not member.process and member.starts > 0 then
    if not (member.promised and chaos_disk.holds(member.dir, member.promised))
    then
      member.has_forgotten, member.is_lost = true, true
      -- This file bypasses the injected faults, and would give the loss away.
      os.remove(member.dir .. "/results")
    end
    member.promised = nil
  end
end

--- See backend/interface.lua.
---@return boolean lacks_quorum
---@return integer? returned
function RealCluster:amnesia()
  local has_lied, returned = false, nil
  for id, member in ipairs(self.members) do
    has_lied = has_lied or member.has_lied == true
    returned = returned or member.has_returned and id or nil
  end
  return has_lied and self:count_lost() * 2 >= self.founders, returned
end

--- Does nothing. The simulator needs this call to learn that a member has lost
--- data. On real processes, the methods wipe and rot record that loss
--- themselves.
function RealCluster:lose() -- luacheck: no self
end

--- Replaces the disk of a member by an empty one and creates its directory
--- again, as an operator might do.
---@param id integer
function RealCluster:wipe(id)
  local member = self.members[id]
  member:kill()
  member.is_lost = true
  file_tree.remove(member.dir)
  self:make_directory(member)
  self.counts.wipes = self.counts.wipes + 1
  self.records:note(self:now(), "sim.wipe", id)
end

--- Copies the directory of a member that is down, as a backup tool does.
---@param id integer
function RealCluster:copy_directory(id)
  local dir = self.members[id].dir
  assert(file_tree.remove(dir .. ".older"))
  assert(shell.finish("cp -R -- %s %s", dir, dir .. ".older"))
end

--- Rolls the directory of a stopped member back to the copy that copy_directory
--- made before the member's last start. The current directory is kept for
--- undo_set_back.
---@param id integer
function RealCluster:set_back(id)
  local member = self.members[id]
  assert(os.rename(member.dir, member.dir .. ".own"))
  assert(os.rename(member.dir .. ".older", member.dir))
  member.is_lost, member.has_forgotten = true, true
  self.counts.set_backs = self.counts.set_backs + 1
  self.records:note(self:now(), "sim.set_back", id)
end

--- Gives a member its original directory back after set_back. Does nothing
--- unless the member has detected the rollback and exited.
---@param id integer
---@return boolean is_done
function RealCluster:undo_set_back(id)
  local member = self.members[id]
  if member.process or member.code ~= "rolled_back" then
    return false
  end
  assert(os.rename(member.dir, member.dir .. ".older"))
  assert(os.rename(member.dir .. ".own", member.dir))
  member.is_lost, member.has_forgotten, member.code = false, false, nil
  return true
end

--- Corrupts one byte of a log entry on a stopped member's disk.
---@param id integer
---@return boolean is_done false: the log has no suitable entry (see
--- chaos/disk.lua)
function RealCluster:rot(id)
  local member = self.members[id]
  local is_done, must_refuse = chaos_disk.rot(member.dir, function(bound)
    return self.generator:number(bound)
  end)
  if is_done then
    member.is_lost, member.must_refuse = true, must_refuse
    self.counts.rots = self.counts.rots + 1
    self.records:note(self:now(), "sim.rot", id)
  end
  return is_done
end

return RealCluster
