-- SPDX-License-Identifier: MIT
--
-- handle.lua - the disk and the clock of one supervised program, as a test
-- controls them. It lasts through all restarts of the program. main.lua
-- describes the files through which it talks to the supervisor.

local core = require "raft.core"
local image = require "raft.internal.chaos.supervisor.image"
local input = require "raft.internal.support.input"
local journal = require "raft.internal.chaos.supervisor.journal"
local output = require "raft.internal.support.output"
local process = require "raft.internal.chaos.process"
local threads = require "raft.internal.chaos.supervisor.threads"

---@class SupervisorHandle
---@field dir string
---@field shared string
---@field with_clock boolean
---@field is_strict boolean
---@field image DiskImage
---@field faults table<string, number> the orders that each start repeats
---@field versions table<string, string>? of the files, while it is down
local Handle = {}
Handle.__index = Handle

local handle = {}

local ENDING_US = 5 * 1000 * 1000 -- longest wait for killed processes to exit
local FLUSH_US = 60 * 1000 * 1000 -- longest wait for a flush
local PAUSE_US = 1000 * 1000 -- longest wait for all threads to stop
local POLL_US = 5 * 1000

--- Says what this host lacks to supervise programs.
---@return string? need nil: nothing
function handle.obstacle()
  local scope = tonumber(input.read "/proc/sys/kernel/yama/ptrace_scope" or "0")
  local status = input.read "/proc/self/status" or ""
  local ok, message = core.supervisor.probe()
  if not ok then
    return ("Linux 5.19 on x86-64 or arm64, and permission to call seccomp"
      .. " (%s)"):format(message)
  elseif scope > (status:find "\nUid:%s+%d+%s+0%s" and 2 or 1) then
    return "the setting kernel.yama.ptrace_scope = 0 or 1"
  elseif not status:find "\nNSpid:%s+%d+\n" then
    return "a /proc of this PID namespace"
  end
end

--- Says what root lacks to supervise a program of another user.
---@return string? need nil: nothing, or this is not root
function handle.obstacle_of_root()
  local status = input.read "/proc/self/status" or ""
  local digit = status:match "\nCapEff:%s*%x*(%x)%x%x%x%x\n" -- bits 16 to 19
  if status:find "\nUid:%s+%d+%s+0%s" and digit and tonumber(digit, 16) < 8 then
    return "the capability SYS_PTRACE, since the service runs as another user"
  end
end

local function must(result, message)
  return result or error(message, 0)
end

--- Creates the handle of a program that has not started yet.
---@param options { dir: string, shared: string, with_clock: boolean,
--- is_strict: boolean? } 'dir' has the program's files; the supervisor may use
--- the new directory 'shared'
---@return SupervisorHandle
function handle.new(options)
  for _, below in ipairs { "", "/copies", "/victims" } do
    must(core.file_directory(options.shared .. below))
  end
  local dir = must(core.file_resolve(options.dir))
  local shared = must(core.file_resolve(options.shared))
  return setmetatable({ dir = dir, shared = shared, faults = {},
    with_clock = options.with_clock, is_strict = options.is_strict == true,
    image = image.open(dir, shared) }, Handle)
end

local function line_of(name, value)
  return ("%s %.0f\n"):format(name, value)
end

local function append(path, line)
  local file = assert(io.open(path, "ab"))
  assert(file:write(line))
  assert(file:close())
end

local CODE = [[
package.path, package.cpath = %q, %q
if jit then jit.off() end
require("raft.internal.chaos.supervisor.main").run(%q, %q,
  { with_clock = %s, is_strict = %s }, { %s })]]

-- Takes as durable what others have done while the program was down.
local function accept_changes(self)
  if self.versions and self.image:accept_changes(self.versions) then
    journal.open(self.shared):commit()
  end
end

-- LeakSanitizer traces its own process at the exit, and fails if that has a
-- tracer already. Either variable switches it off, and a driver may set one.
local function without_leak_check(variable)
  return ("%s=%s:detect_leaks=0"):format(variable, os.getenv(variable) or "")
end

--- Prepares a start of the program. Returns the command line that runs it under
--- a supervisor.
---@param words (string|number)[] the program's own command line
---@return string[]
function Handle:command(words)
  local quoted, orders = {}, {}
  for i, word in ipairs(words) do
    quoted[i] = ("%q"):format(tostring(word))
  end
  for name, value in pairs(self.faults) do
    orders[#orders + 1] = line_of(name, value)
  end
  assert(output.write(self.shared .. "/orders", "own", orders))
  if (self.faults.left or -1) < 0 then
    append(self.shared .. "/reports", "error none\n")
  end
  accept_changes(self)
  self.versions = nil
  return { "/usr/bin/env", without_leak_check "ASAN_OPTIONS",
    without_leak_check "LSAN_OPTIONS",
    process.interpreter(), "-e", CODE:format(package.path, package.cpath,
    self.dir, self.shared, tostring(self.with_clock), tostring(self.is_strict),
    table.concat(quoted, ", ")) }
end

--- Sets a field of SupervisedFaults, from the program's next system call on.
--- All but "fail" also hold after a restart.
---@param name string
---@param value number
function Handle:order(name, value)
  append(self.shared .. "/orders", line_of(name, value))
  self.faults[name] = name ~= "fail" and value or nil
end

--- Makes all that the running program has written so far durable. Works once.
---@param supervisor any as from core.process_start
function Handle:flush(supervisor)
  local ends = core.now() + FLUSH_US
  self:order("flush", 1)
  self.faults.flush = nil
  core.posix.kill(supervisor:pid(), core.posix.CHLD) -- wakes it
  repeat until self:report "flush" or supervisor:ended(POLL_US)
    or core.now() > ends
end

--- Completes SIGSTOP to the program and its supervisor. The supervisor must
--- run on: it passes the signal to the threads, and answers their last calls.
---@param supervisor any as from core.process_start
function handle.pause(supervisor)
  local ends = core.now() + PAUSE_US
  core.posix.kill(supervisor:pid(), core.posix.CONT)
  while threads.any_awake_below(supervisor:pid()) and core.now() < ends do
    supervisor:ended(POLL_US)
  end
end

--- Returns the supervisors' latest report of a kind.
---@param kind "pid"|"disk"|"clock"|"flush"|"write"|"denied"|"error"
---@return string?
function Handle:report(kind)
  return ("\n" .. (input.read(self.shared .. "/reports") or ""))
    :match(".*\n" .. kind .. " ([^\n]*)\n")
end

--- Ends the program and its supervisor, unless they have ended, and waits for
--- that. Must follow each start.
---@param supervisor any as from core.process_start; it may be suspended
function Handle:stop(supervisor)
  if not supervisor:ended(0) then
    self:order("off", 1)
    self.faults.off = nil
    core.posix.kill(supervisor:pid(), core.posix.PWR)
    core.posix.kill(supervisor:pid(), core.posix.CONT)
    supervisor:ended(ENDING_US)
  end
  self.versions = self.image:versions()
end

--- Returns whether a supervisor has ever seen the program write to its files.
---@return boolean
function Handle:has_followed()
  return self:report "write" ~= nil
end

---@class PowerLoss
---@field bytes integer how many bytes of files have changed or gone
---@field undone NameChange[] the newest first
---@field cuts { path: string, at: integer }[] files whose unsynced bytes have
--- survived before an offset

local UNDO, CUT = 2, 3 -- of three ways in which a strict disk can fail

--- Loses the unsynced writes of a program that is down. A strict disk may also
--- undo changes of names, or else keep a part of the writes.
---@param draw (fun(bound: integer): integer)? a number from 1 to 'bound'; only
--- a strict disk needs it
---@return PowerLoss
function Handle:lose_power(draw)
  accept_changes(self)
  local names, loss = journal.open(self.shared), { undone = {}, cuts = {} }
  if self.is_strict and draw then
    local way = draw(3)
    if way == UNDO and names.count > 0 then
      loss.undone = names:undo(draw(names.count))
    elseif way == UNDO or way == CUT then
      loss.cuts = self.image:cut(draw)
    end
  end
  names:commit()
  loss.bytes = self.image:lose_power()
  return loss
end

return handle
