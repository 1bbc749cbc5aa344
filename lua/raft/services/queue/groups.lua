-- SPDX-License-Identifier: MIT
--
-- groups.lua - lets taken jobs share a timer.
--
-- A duration starts at the next tick, so the jobs that are taken with the same
-- ttl between two ticks have the same deadline. Those with nearby ids form a
-- *group*, which has one timer and is named by the id of its first job. Most
-- jobs are done in time, and so never need a timer of their own.
--
-- A group stores only its size. Its jobs name it in the index of taken jobs.

local running = require "raft.service.running"
local timers = require "raft.service.timers"

local groups = {
  KIND = "queue.group", -- of the timer, whose key is the group
  SPAN = 64, -- ids, from the group's own; its timer looks up each of them
  MAX = 10000, -- since commands wait while a snapshot copies a plain table
}

local KIND, SPAN = groups.KIND, groups.SPAN

--- Adds a job to the latest group of its queue, or starts a new one.
---@param self raft.Service
---@param queue raft.services.Queue an open one
---@param id integer
---@param ttl integer microseconds
---@return integer? group nil: the job needs a timer of its own
function groups.join(self, queue, id, ttl)
  running.check_writing "take"
  local own, group = self._service, queue.group
  local all, sizes = own.timers, own.group_sizes or {}
  if group and id >= group and id < group + SPAN
     and timers.unstarted_duration(all, queue.group_timer) == ttl then
    sizes[group] = sizes[group] + 1
    return group
  elseif sizes[id] -- others are still in the group of an earlier attempt
     or (all.kinds[KIND] or 0) >= groups.MAX then
    return nil
  end
  own.group_sizes, sizes[id] = sizes, 1
  queue.group, queue.group_timer = id, timers.after(all, ttl, KIND, id)
  return id
end

--- Counts a job out of its group, which ends with its last job.
---@param self raft.Service
---@param group integer
function groups.leave(self, group)
  local sizes = self._service.group_sizes
  local size = sizes[group]
  if size == 1 then
    groups.remove(self, group)
  elseif size then
    sizes[group] = size - 1
  end
end

--- Ends a group.
---@param self raft.Service
---@param group integer
---@return integer size
function groups.remove(self, group)
  local sizes = self._service.group_sizes
  local size = sizes[group]
  sizes[group] = nil
  timers.cancel(self._service.timers, KIND, group)
  return size
end

return groups
