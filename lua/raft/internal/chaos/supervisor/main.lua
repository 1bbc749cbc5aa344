-- SPDX-License-Identifier: MIT
--
-- main.lua - the supervisor: a process that runs one program as its child, and
-- gives it a disk and a wall clock that can have faults.
--
-- The supervisor and the test (handle.lua) share a directory:
--
--   copies/   the image of the disk (image.lua), which outlives the supervisor
--   journal, victims/   names that are not durable (journal.lua); likewise
--   orders    lines "NAME NUMBER" that set a field of SupervisedFaults. They
--             are read before each call, so an order needs no acknowledgement,
--             and after SIGCHLD
--   reports   lines "pid NUMBER", and "disk REASON" or "clock REASON" if the
--             supervisor cannot follow the program; "flush done" after the
--             order "flush 1", which makes all files durable; "write seen" at
--             the first write that it follows; "denied INTERFACE"; "error
--             injected" at the first call that a fault fails. The test adds
--             "error none" before a start on a disk that is not full

local cache = require "raft.internal.chaos.supervisor.cache"
local clock = require "raft.internal.chaos.supervisor.clock"
local core = require "raft.core"
local disk = require "raft.internal.chaos.supervisor.disk"
local image = require "raft.internal.chaos.supervisor.image"
local journal = require "raft.internal.chaos.supervisor.journal"
local names = require "raft.internal.chaos.supervisor.names"
local tree = require "raft.internal.chaos.supervisor.tree"

---@class SupervisedCall a system call; its arguments have the keys 1 to 6
---@field id string
---@field name string "foreign": of another ABI; "hidden": its file is unknown
---@field number integer
---@field thread integer
---@field file SupervisedFile the file that it changes, if it has a descriptor

---@class SupervisedFaults
---@field slow number microseconds that each sync takes longer
---@field left number free bytes; -1: no limit
---@field fail number which sync from now on fails; 0: none
---@field lie number 1: syncs make nothing durable
---@field off number 1: the program is about to be killed, so no call, not even
--- a sync that has become due, has an effect any more
---@field wall number microseconds that the wall clock is ahead

---@class Supervisor
---@field cache PageCache
---@field tree DirectoryTree
---@field journal NameJournal stays empty unless the disk is strict
---@field is_strict boolean
---@field faults SupervisedFaults
---@field held { call: SupervisedCall, due: number, act: function }[]
---@field waits table<integer, SupervisedCall> each thread's last wait for the
--- wall clock that was left to the kernel
---@field has_reported table<string, boolean>
---@field orders file*
---@field reports file*
local Supervisor = {}
Supervisor.__index = Supervisor

Supervisor.HIDDEN = "a process that this user may not inspect without the"
  .. " capability SYS_PTRACE"

local main = {}

local HELD = {} -- the result of a call that is answered later

--- Delays a call. A handler must return the result of this method.
---@param call SupervisedCall
---@param us number
---@param act fun(): any handles the call when the time has passed
---@return table
function Supervisor:later(call, us, act)
  self.held[#self.held + 1] = { call = call, due = core.now() + us, act = act }
  return HELD
end

--- Writes a report, unless this supervisor has written one of that kind.
---@param kind string
---@param text string
function Supervisor:report(kind, text)
  if not self.has_reported[kind] then
    self.has_reported[kind] = true
    self.reports:write(kind, " ", text, "\n")
    self.reports:flush()
  end
end

--- Reports that faults of a device would be wrong from now on.
---@param device "disk"|"clock"
---@param reason string what the member has run
function Supervisor:give_up(device, reason)
  self:report(device, reason)
end

local function read_orders(self)
  local line = self.orders:read "*l"
  while line do
    local name, value = line:match "^(%a+) (%S+)$"
    if name == "flush" then
      self.cache:flush_all()
      self:report("flush", "done")
    else
      self.faults[name] = tonumber(value)
    end
    if name == "wall" then
      clock.recall_waits(self)
    end
    line = self.orders:read "*l"
  end
end

local function answer(self, program, call, act)
  read_orders(self)
  if self.faults.off == 1 then
    return
  end
  local result = act(self, call)
  if self.cache.image.failure then
    self:give_up("disk", ("a process whose file cannot be copied (%s)"):format(
      self.cache.image.failure))
  end
  if result ~= HELD then
    program:answer(call.id, result)
  end
end

-- Answers the delayed calls that are due. Returns the time until the next one,
-- or -1.
local function answer_held(self, program)
  if not self.held[1] then
    return -1
  end
  local held, now, due = self.held, core.now(), math.huge
  self.held = {}
  for _, one in ipairs(held) do
    if one.due <= now then
      answer(self, program, one.call, one.act)
    else
      self.held[#self.held + 1] = one
    end
  end
  for _, one in ipairs(self.held) do
    due = math.min(due, one.due)
  end
  return self.held[1] and math.max(due - core.now(), 0) or -1
end

-- A thread can have only one tracer.
local TRACERS = { strace = true, ltrace = true, gdb = true, gdbserver = true,
                  lldb = true }

local function has_tracer(words)
  for word in table.concat(words, " "):gmatch "([^%s/]+)%s" do
    if TRACERS[word] then
      return true
    end
  end
  return false
end

--- Runs a program until it ends, and exits with its exit code.
---@param dir string the directory whose files are followed
---@param shared string the directory that is shared with the test
---@param options { with_clock: boolean, is_strict: boolean }
---@param words string[] the command line
function main.run(dir, shared, options, words)
  local changes = journal.open(shared)
  local files = cache.new(image.open(dir, shared), changes, options.is_strict)
  local program, pid, is_traced = core.supervisor.start(words,
    options.with_clock, options.is_strict, not has_tracer(words))
  if not program then
    io.stderr:write(("cannot supervise %s: %s\n"):format(words[1], pid))
    os.exit(126)
  end
  -- The files are opened only now, so that the program does not inherit them.
  local self = setmetatable({ held = {}, waits = {}, has_reported = {},
    cache = files, tree = tree.new(dir), journal = changes,
    is_strict = options.is_strict,
    faults = { slow = 0, left = -1, fail = 0, lie = 0, wall = 0, off = 0 },
    orders = assert(io.open(shared .. "/orders", "rb")),
    reports = assert(io.open(shared .. "/reports", "ab")) }, Supervisor)
  self:report("pid", ("%d"):format(pid))
  if options.with_clock and not is_traced then
    self:give_up("clock", "a process that may not be traced")
  end
  while true do
    local wait_us = answer_held(self, program)
    if next(self.waits) and (wait_us < 0 or wait_us > clock.LOOK_US) then
      wait_us = clock.LOOK_US -- no call may come to announce a jump
    end
    local event, detail = program:next(wait_us)
    if event == "call" then
      local name = detail.name
      answer(self, program, detail, disk[name] or names[name] or clock[name])
    elseif event == "vdso" then
      self:give_up("clock", "a program whose vDSO cannot be hidden")
    elseif event == "exit" then
      os.exit(detail)
    else
      read_orders(self)
    end
  end
end

return main
