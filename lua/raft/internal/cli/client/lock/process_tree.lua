-- SPDX-License-Identifier: MIT
--
-- process_tree.lua - finds and signals the processes that a command has
-- started.
--
-- A process tree is a command and its descendants. They may share a process
-- group with the user's shell script and pipeline, so that group is never
-- signalled. Instead this process adopts their orphans, and /proc lists its
-- descendants. Where that is impossible, the command has a process group of its
-- own, and the process tree is that group.

local core = require "raft.core"
local input = require "raft.internal.support.input"

local posix = core.posix

local process_tree = {}

local KILL_US = 1000 * 1000 -- the longest wait for killed processes to end
local PAUSE_US = 2000

--- A process as /proc describes it.
---@class raft.cli.lock.Process
---@field pid integer
---@field state string
---@field parent integer
---@field group integer
---@field session integer
---@field began number tells processes with the same pid apart

--- "group": in the command's process group. "session": also in other groups,
--- as under timeout(1), but no daemons. "all": daemons too.
---@alias raft.cli.lock.Scope "group"|"session"|"all"

---@class raft.cli.lock.ProcessTree
---@field pid integer the command
---@field is_listed boolean whether all descendants of this process belong to it
---@field shared integer? luaraft's process group, if the command began in it
---@field groups table<integer, boolean> the groups that were seen in the
--- process tree
---@field code integer? the command's exit code, once it has ended
---@field is_signalled boolean? whether a signal has ended the command
local ProcessTree = {}
ProcessTree.__index = ProcessTree

--- Returns a file of /proc/PID, or "" if it cannot be read.
---@param pid integer|string
---@param name string
---@return string
function process_tree.read(pid, name)
  return input.read(("/proc/%s/%s"):format(pid, name)) or ""
end

---@return raft.cli.lock.Process?
local function look_up(pid)
  local fields = {}
  for field in (process_tree.read(pid, "stat"):match "^.*%)(.*)$" or "")
    :gmatch "%S+"
  do
    fields[#fields + 1] = tonumber(field) or field
  end
  if not fields[20] then
    return nil
  end
  -- A process is shown as a zombie when only its first thread has ended.
  local has_threads = fields[1] == "Z" and fields[18] > 1
  return { pid = tonumber(pid), state = has_threads and "S" or fields[1],
    parent = fields[2], group = fields[3], session = fields[4],
    began = fields[20] }
end

--- Returns whether /proc describes the processes that this process sees. That
-- of another PID namespace has other numbers for them.
---@return boolean
function process_tree.has_proc()
  return tonumber(process_tree.read("self", "stat"):match "^%d+")
    == posix.getpid()
    and not process_tree.read("self", "status"):find "\nNSpid:%s+%d+%s+%d"
end

-- Returns the set of a process's children.
---@return table<string, boolean> pids
local function listed_children(parent)
  local pids = {}
  local threads = core.file_list(("/proc/%d/task"):format(parent)) or {}
  for _, thread in ipairs(threads) do
    local list = process_tree.read(parent, ("task/%s/children"):format(thread))
    for pid in list:gmatch "%d+" do
      pids[pid] = true
    end
  end
  return pids
end

-- Returns a function like listed_children. Not every kernel has those lists,
-- and then every process of the host must be read.
local function child_finder()
  local own = posix.getpid()
  if core.file_look(("/proc/%d/task/%d/children"):format(own, own)) then
    return listed_children
  end
  local children = {}
  for _, name in ipairs(core.file_list "/proc" or {}) do
    local process = name:find "^%d+$" and look_up(name)
    if process then
      children[process.parent] = children[process.parent] or {}
      children[process.parent][name] = true
    end
  end
  return function(parent)
    return children[parent] or {}
  end
end

-- Lists this process and then its descendants, parents before their children.
-- A walk misses a process if its parent or a sibling ends meanwhile (proc(5)),
-- so there are two.
---@return raft.cli.lock.Process[]
local function descendants()
  local children_of, own = child_finder(), posix.getpid()
  local processes, is_found = { look_up(own) }, { [own] = true }
  for _ = 1, 2 do
    for _, parent in ipairs(processes) do
      for pid in pairs(children_of(parent.pid)) do
        local child = not is_found[tonumber(pid)] and look_up(pid)
        -- Either pid may have been given to another process since.
        if child and is_found[child.parent] and child.began >= parent.began then
          processes[#processes + 1], is_found[child.pid] = child, true
        end
      end
    end
  end
  return processes
end

---@param process raft.cli.lock.Process
local function signal_one(process, number)
  return posix.kill_if(process.pid, number, function()
    local now = look_up(process.pid)
    return now ~= nil and now.began == process.began
  end)
end

---@param pid integer the command
---@param is_listed boolean
---@param shared integer?
---@return raft.cli.lock.ProcessTree
function process_tree.new(pid, is_listed, shared)
  return setmetatable({ pid = pid, is_listed = is_listed, shared = shared,
    groups = { [pid] = true } }, ProcessTree)
end

--- Collects the children that have ended, and notes the command's end.
---@return boolean has_children
function ProcessTree:reap()
  while true do
    local pid, code, is_signalled = posix.reap()
    if not pid or pid == 0 then
      return pid == 0
    elseif pid == self.pid and not self.code then
      self.code, self.is_signalled = code, is_signalled
    end
  end
end

--- Lists the running processes of a scope, as far as /proc shows them.
---@param scope raft.cli.lock.Scope
---@return raft.cli.lock.Process[]
function ProcessTree:list(scope)
  local all, processes = self.is_listed and descendants() or {}, {}
  for i = 2, #all do
    local process = all[i]
    self.groups[process.group] = true
    if process.state ~= "Z" and (scope == "all"
       or scope == "session" and process.session == all[1].session
       or process.group == self.pid or process.group == self.shared) then
      processes[#processes + 1] = process
    end
  end
  return processes
end

--- Sends a signal once to each process of a scope.
---@param scope raft.cli.lock.Scope
---@param number integer
---@param has_it (fun(group: integer?): boolean)? which groups to leave out
function ProcessTree:signal(scope, number, has_it)
  local function wants(group)
    return not (has_it and has_it(group))
  end
  local processes = self:list(scope)
  -- No other process or group can get the command's pid until it is reaped.
  local is_running = not self.code
  if (is_running or not self.is_listed) and wants(self.pid) then
    posix.kill(-self.pid, number)
  end
  if is_running and self.is_listed then
    local group = posix.getpgid(self.pid)
    if group ~= self.pid and wants(group) then
      posix.kill(self.pid, number)
    end
  end
  for _, process in ipairs(processes) do
    local is_done = is_running
      and (process.pid == self.pid or process.group == self.pid)
    if not is_done and wants(process.group) then
      signal_one(process, number)
    end
  end
end

--- Returns whether all processes of a scope have ended.
---@param scope raft.cli.lock.Scope
---@return boolean
function ProcessTree:has_ended(scope)
  local has_children = self:reap()
  if not self.code then
    return false
  elseif not self.is_listed then
    return not posix.kill(-self.pid, 0)
  elseif not has_children or scope == "all" then
    return not has_children
  end
  -- One listing misses a process that forks and exits meanwhile.
  return #self:list(scope) == 0 and #self:list(scope) == 0
end

--- Kills the processes of a scope, and waits for their end.
---@param scope raft.cli.lock.Scope
---@return boolean has_ended false: one belongs to another user, or hangs
function ProcessTree:kill(scope)
  local ends = core.now() + KILL_US
  while not self:has_ended(scope) do
    if core.now() > ends then
      return false
    end
    self:signal(scope, posix.KILL)
    core.poll({}, {}, PAUSE_US)
  end
  return true
end

return process_tree
