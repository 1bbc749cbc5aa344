-- SPDX-License-Identifier: MIT
--
-- process.lua - reads the state of processes from /proc. No function starts a
-- shell, so specs can poll them cheaply.

local core = require "raft.core"

local process = {}

--- Returns the content of /proc/PID/NAME, or "" if the process is gone.
function process.read(pid, name)
  local file = io.open(("/proc/%s/%s"):format(pid, name), "rb")
  local text = file and file:read "*a" or ""
  if file then
    file:close()
  end
  return text
end

--- Returns whether a process has released its locks and ports. That happens
-- when its last thread exits, which can be later than the exit of its main
-- thread. The parent need not have reaped the process.
function process.has_ended(pid)
  local status = process.read(pid, "status")
  local state = status:match "State:%s+(%a)"
  return state == nil or state == "X"
    or state == "Z" and status:match "Threads:%s+(%d+)" == "1"
end

--- Returns whether a signal has stopped a process.
function process.is_stopped(pid)
  return process.read(pid, "status"):find "State:%s+T" ~= nil
end

--- Lists the ids of the processes whose command lines contain 'text'. In a
-- command line, a zero byte follows each argument.
function process.find(text)
  local pids = {}
  for _, name in ipairs(core.file_list "/proc") do
    if name:find "^%d+$"
       and process.read(name, "cmdline"):find(text, 1, true) then
      pids[#pids + 1] = name
    end
  end
  return pids
end

return process
