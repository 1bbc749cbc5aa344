-- SPDX-License-Identifier: MIT
--
-- threads.lua - what /proc says about the threads of a supervised program.

local core = require "raft.core"
local input = require "raft.internal.support.input"

local threads = {}

local ENOENT = 2

--- Returns whether a thread may be in a system call. Of one that is running,
--- the kernel does not say.
---@param thread integer
---@param number integer of the call
---@return boolean
function threads.may_be_in_call(thread, number)
  local file, _, reason = io.open(("/proc/%d/syscall"):format(thread), "rb")
  if not file then
    return reason ~= ENOENT -- the thread has ended
  end
  local current = tonumber((file:read "*l" or ""):match "^%-?%d+" or "")
  file:close()
  return current == nil or current == number
end

local function read(pid, thread, name)
  return input.read(("/proc/%s/task/%s/%s"):format(pid, thread, name)) or ""
end

local function is_awake(pid, counts_itself)
  for _, thread in ipairs(core.file_list(("/proc/%s/task"):format(pid))
                          or {}) do
    if thread:find "^%d" then
      if counts_itself and read(pid, thread, "stat"):find "%) [RS] [^)]*$" then
        return true
      end
      for child in read(pid, thread, "children"):gmatch "%d+" do
        if is_awake(child, true) then
          return true
        end
      end
    end
  end
  return false
end

--- Returns whether a descendant of a process has a thread that runs, or that a
--- signal would wake.
---@param pid integer
---@return boolean
function threads.any_awake_below(pid)
  return is_awake(("%d"):format(pid), false)
end

return threads
