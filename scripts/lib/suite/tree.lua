-- SPDX-License-Identifier: MIT
--
-- tree.lua - ends all processes of a job.
--
-- Members outlive their parents, and services start sessions of their own. So
-- a job has a mark in its environment, which its processes inherit. A process
-- that has cleared its environment is found through its parent.

local input = require "raft.internal.support.input"
local shell = require "raft.internal.support.shell"

local tree = {}

--- Returns a new mark, "NAME=1". The name is unique, so a job within another
--- job has both marks.
---@return string
function tree.new_mark()
  local random = assert(input.read "/proc/sys/kernel/random/uuid")
  return "SPEC_JOB_" .. random:gsub("%X", "") .. "=1"
end

local function read(pid, name)
  return input.read(("/proc/%s/%s"):format(pid, name)) or ""
end

-- Returns the parent and the start time of a process, or nil if it is gone.
local function origin_of(pid)
  local fields = {}
  for field in read(pid, "stat"):gsub("^.*%)", ""):gmatch "%S+" do
    fields[#fields + 1] = field
  end
  return fields[2], tonumber(fields[20] or "")
end

-- Lists the processes of a job that are not yet in the set 'known'.
local function find_more(mark, known)
  local _, own_start = origin_of "self"
  local pipe, pids = shell.open "cd /proc && echo [0-9]*", {}
  for pid in pipe:read "*a":gmatch "%d+" do
    local parent, start = origin_of(pid)
    if start and start >= own_start and not known[pid] then
      if known[parent] or read(pid, "environ"):find(mark, 1, true) then
        pids[#pids + 1] = pid
      end
    end
  end
  pipe:close()
  return pids
end

--- Kills the processes of a job that this process has started. It stops them
--- all first, so that none can start another.
---@param mark string
function tree.kill(mark)
  local known, all = {}, {}
  repeat
    local more = find_more(mark, known)
    for _, pid in ipairs(more) do
      known[pid], all[#all + 1] = true, pid
    end
    shell.run("kill -STOP %s 2> /dev/null", more)
  until #more == 0
  shell.run("kill -KILL %s 2> /dev/null", all)
end

return tree
