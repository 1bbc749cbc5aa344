-- SPDX-License-Identifier: MIT
--
-- process_tree.lua - signals all processes of one member of an external
-- system.
--
-- A signal to the member's process group misses the processes that have left
-- that group, as all children of PostgreSQL do. A process belongs to a member
-- if it descends from one that does, or if its environment has the member's
-- mark, which also finds daemons whose parent has exited. The information comes
-- from /proc; without it, only the process group is signalled.
--
-- A daemon that overwrites its environment, as Redis and nginx do, belongs to
-- no member. The sweeper still ends it with the run.

local core = require "raft.core"
local input = require "raft.internal.support.input"

local process_tree = {}

local ENDING_US = 5 * 1000 * 1000 -- longest wait for killed processes to exit
local POLL_US = 1000

local function read(pid, name)
  return input.read(("/proc/%s/%s"):format(pid, name)) or ""
end

-- Returns the parent and the group of a process, or nil if it has ended.
local function stat(pid)
  local state, parent, group = read(pid, "stat"):match "^.*%) (%S) (%d+) (%d+)"
  return state ~= "Z" and state ~= "X" and parent or nil, group
end

--- Returns a mark for a new process: a variable for its environment, which no
--- other process has.
---@return string assignment "NAME=value"
function process_tree.new_mark()
  return ("LUARAFT_CHAOS_MEMBER=%s-%.0f"):format(
    read("self", "stat"):match "^%d+" or "", core.now())
end

-- A /proc of another PID namespace has other numbers for the processes.
local function all_pids()
  return read("self", "status"):find "\nNSpid:%s+%d+\n"
    and core.file_list "/proc" or {}
end

-- Lists the processes of a member that are outside its process group. 'leader'
-- is the id of that group, or false if the group has ended.
local function strays_of(leader, mark)
  local children, descendants, groups = {}, {}, {}
  for _, pid in ipairs(all_pids()) do
    local parent, group
    if pid:find "^%d+$" then
      parent, group = stat(pid)
    end
    groups[pid] = group
    if parent and (group == leader or ("\0" .. read(pid, "environ"))
                     :find("\0" .. mark .. "\0", 1, true)) then
      descendants[#descendants + 1] = pid
    elseif parent then
      children[parent] = children[parent] or {}
      table.insert(children[parent], pid)
    end
  end
  local strays = {}
  for _, pid in ipairs(descendants) do -- the list grows meanwhile
    for _, child in ipairs(children[pid] or {}) do
      descendants[#descendants + 1] = child
    end
    strays[#strays + 1] = groups[pid] ~= leader and pid or nil
  end
  return strays
end

--- The processes outside a member's group, while they are suspended.
---@class Suspended
---@field pids string[]
---@field guard any? a shell that kills them if this process ends
---@field refused string? a process that may not be signalled
local Suspended = {}
Suspended.__index = Suspended

-- The watchdog in the member's group is suspended too, so the guard kills that
-- group as well.
local GUARD = 'trap "" INT TERM HUP; read -r line || kill -s KILL -- $0 2>&-'

--- Suspends all processes of a member. Looks again until it finds no new one,
--- since a process may start another just before it is suspended.
---@param process any as from core.process_start; it may have ended
---@param mark string
---@return Suspended
function process_tree.suspend(process, mark)
  local self, is_known = setmetatable({ pids = {} }, Suspended), {}
  local leader = process:signal "STOP" and ("%d"):format(process:pid())
  repeat
    local before = #self.pids
    for _, stray in ipairs(strays_of(leader, mark)) do
      if not is_known[stray] then
        is_known[stray] = true
        if core.posix.kill(tonumber(stray), core.posix.STOP) then
          self.pids[#self.pids + 1] = stray
        elseif stat(stray) then
          self.refused = stray
        end
      end
    end
  until #self.pids == before
  self.guard = leader and core.process_start { "/bin/sh", "-c", GUARD,
    ("-%s %s"):format(leader, table.concat(self.pids, " ")), outlives = true }
  return self
end

local function release(self, signal)
  for _, pid in ipairs(self.pids) do
    core.posix.kill(tonumber(pid), signal)
  end
  if self.guard then
    self.guard:write "done\n"
    self.guard:ended(math.huge)
    self.guard:close()
  end
end

--- Lets the processes continue.
function Suspended:resume()
  release(self, core.posix.CONT)
end

--- Kills the processes, and waits until their files and ports are free.
function Suspended:kill()
  release(self, core.posix.KILL)
  local ends = core.now() + ENDING_US
  for _, pid in ipairs(self.pids) do
    while stat(pid) and core.now() < ends do
      core.poll({}, {}, POLL_US)
    end
  end
end

-- ---- the end of a run ------------------------------------------------------

--- A shell that kills all processes of a run when it is closed, or when this
--- process ends in any way.
---
--- It knows them by their limit on file locks, which every child inherits,
--- and which Linux shows in /proc but does not enforce. The value has 18 digits
--- that name this process and the time, so no other process has it.
---@class Sweeper
---@field process any
---@field tag string a shell command that marks its shell for this sweeper
local Sweeper = {}
Sweeper.__index = Sweeper

-- A process may start another just before it is killed.
local SWEEP = [[trap "" INT TERM HUP; read -r line; exec 2> /dev/null
grep -q "^NSpid:.[0-9]*$" /proc/self/status && for pass in 1 2 3; do
  found=$(grep -l "^Max file locks  *$0 " /proc/[0-9]*/limits | cut -d/ -f3)
  [ -n "$found" ] || break
  kill -s KILL $found
done]]

---@return Sweeper
function process_tree.new_sweeper()
  local limit = ("1%07d%010.0f"):format(
    tonumber(read("self", "stat"):match "^%d+" or 0), core.now() % 1e10)
  local process, message = core.process_start { "/bin/sh", "-c", SWEEP, limit,
    outlives = true }
  return setmetatable({ process = process or error(message, 0),
    tag = ("{ ulimit -S -w %s || ulimit -S -x %s; } 2> /dev/null"):format(limit,
      limit) }, Sweeper) -- dash calls the limit -w, and other shells -x
end

function Sweeper:close()
  self.process:write "done\n"
  self.process:ended(math.huge)
  self.process:close()
end

return process_tree
