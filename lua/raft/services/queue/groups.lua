-- SPDX-License-Identifier: MIT
--
-- groups.lua - lets taken jobs share a timer.
--
-- A duration starts at the next tick, so the jobs that are taken with the same
-- ttl between two ticks have the same deadline. Those with nearby ids form a
-- *group*, which has one timer and is named by the id of its first job. Most
-- jobs are done in time, and so never need a timer of their own.
--
-- A group does not list its jobs. They name it in the index of taken jobs.
--
-- Rule: all marks of a group have the prefix of one queue, so its timer finds
--       them all, and none outlives the group.

local running = require "raft.service.running"
local timers = require "raft.service.timers"

local groups = {
  KIND = "queue.group", -- of the timer, whose key is the group's name
  SPAN = 64, -- ids, from that name on; the timer looks up each of them
  MAX = 10000, -- since commands wait while a snapshot copies plain tables
}

local KIND, SPAN = groups.KIND, groups.SPAN

---@class raft.services.Group
---@field size integer
---@field prefix string that of its queue
---@field timer string? as timers.after has returned it

--- Adds a job to the latest group of its queue, or starts a new one.
---@param self raft.Service
---@param queue raft.services.Queue an open one
---@param id integer
---@param ttl integer microseconds
---@return integer? name nil: the job needs a timer of its own
function groups.join(self, queue, id, ttl)
  running.check_writing "take"
  local own, name = self._service, queue.latest_group
  local all = own.job_groups or {}
  local group = all[name]
  if group and group.prefix == queue.prefix and id >= name and id < name + SPAN
     and timers.unstarted_duration(own.timers, group.timer) == ttl then
    group.size = group.size + 1
    return name
  elseif all[id] -- others are still in the group of an earlier attempt
     or (own.timers.kinds[KIND] or 0) >= groups.MAX then
    return nil
  end
  all[id] = { size = 1, prefix = queue.prefix,
    timer = timers.after(own.timers, ttl, KIND, id) }
  own.job_groups, queue.latest_group = all, id
  return id
end

---@param self raft.Service
---@param name integer
---@return raft.services.Group
function groups.get(self, name)
  return self._service.job_groups[name]
end

--- Ends a group, and cancels its timer.
---@param self raft.Service
---@param name integer
function groups.remove(self, name)
  self._service.job_groups[name] = nil
  timers.cancel(self._service.timers, KIND, name)
end

--- Counts a job out of its group, which ends with its last job.
---@param self raft.Service
---@param name integer
function groups.leave(self, name)
  local group = self._service.job_groups[name]
  if group and group.size > 1 then
    group.size = group.size - 1
  elseif group then
    groups.remove(self, name)
  end
end

return groups
