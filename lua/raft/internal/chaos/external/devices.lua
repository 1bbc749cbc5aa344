-- SPDX-License-Identifier: MIT
--
-- devices.lua - faults of the disks and clocks of an external system.
--
-- The methods mirror those of chaos/cluster/faults.lua. Members run under a
-- supervisor (chaos/supervisor/) only if the driver opts in or the scenario is
-- known to break a disk.

local damage = require "raft.internal.chaos.supervisor.damage"
local file_tree = require "raft.internal.support.file_tree"
local handle = require "raft.internal.chaos.supervisor.handle"
local not_applicable = require("raft.internal.chaos.process").not_applicable
local printable = require "raft.internal.support.printable"
local random = require "raft.internal.support.random"

---@class ExternalDisk
---@field dir string the directory of the member
---@field handle SupervisorHandle? nil: the member has no supervisor
---@field has_setuid boolean? its command line cannot run under one
---@field expects_faults boolean? the scenario is known to break it
---@field broken table<string, boolean> whether "disk" and "clock" had a fault
---@field is_faulted boolean? its disk is full or has failed
---@field is_lost boolean? it has lost data

---@class ExternalDevices
---@field driver table
---@field needs ExternalNeeds
---@field fault_log ExternalFaultLog
---@field members ExternalDisk[]
---@field founders integer how many of them are not spares
---@field generator raft.support.Random chooses what rots, and how a strict
--- disk fails
---@field has_missed boolean? the scenario has broken a disk unexpectedly
local Devices = {}
Devices.__index = Devices

local external_devices = {}

---@param options ExternalOptions
---@param parts ExternalParts
---@return ExternalDevices
function external_devices.new(options, parts)
  local members = {}
  for id = 1, options.member_count do
    members[id] = { dir = parts.places:dir_of(id), broken = {} }
  end
  return setmetatable({ driver = options.driver, needs = parts.needs,
    fault_log = parts.fault_log, members = members,
    founders = options.member_count - (options.spares or 0),
    generator = random.new(options.seed) }, Devices)
end

-- ---- supervisors -----------------------------------------------------------

--- Gives each member that can have a supervisor one at its next start.
---@param only integer? just this member
function Devices:expect_disk_faults(only)
  for id = only or 1, only or #self.members do
    self.members[id].expects_faults = true
  end
end

-- Under a seccomp filter, these programs cannot gain their privileges.
local SETUID = { sudo = true, su = true, doas = true, podman = true }

local function has_setuid(words)
  for word in table.concat(words, " "):gmatch "([^%s/]+)%s" do
    if SETUID[word] then
      return true
    end
  end
  return false
end

local function wants_supervisor(self, member)
  local faults = self.driver.faults
  if faults.disk or faults.clock then
    return not self.needs:device(faults.disk and "disk" or "clock")
  end
  return member.expects_faults and not member.has_setuid
    and not self.needs:device "disk"
end

--- Returns the command line with which a member starts.
---@param id integer
---@param words table the command line of the system
---@return table
function Devices:command(id, words)
  local member = self.members[id]
  member.has_setuid = has_setuid(words)
  if not member.handle and wants_supervisor(self, member) then
    member.handle = handle.new { dir = member.dir,
      shared = member.dir .. ".disk",
      with_clock = self.driver.faults.clock == true,
      is_strict = self.driver.faults.disk == "strict" }
  end
  if not member.handle then
    return words
  end
  member.is_faulted = (member.handle.faults.left or -1) >= 0
  return member.handle:command(words)
end

---@param id integer
---@return boolean
function Devices:is_supervised(id)
  return self.members[id].handle ~= nil
end

--- Returns the id of the process that a member's supervisor has started.
---@param id integer
---@return number? pid nil: it has no supervisor, or that has not reported yet
function Devices:supervised_pid(id)
  local supervisor = self.members[id].handle
  return supervisor and tonumber(supervisor:report "pid" or "")
end

--- Makes what a supervised member has written durable. Works once.
---@param id integer
---@param process any as from core.process_start
function Devices:flush(id, process)
  if self:is_supervised(id) then
    self.members[id].handle:flush(process)
  end
end

--- Completes SIGSTOP to a member, if it has a supervisor.
---@param id integer
---@param process any as from core.process_start
function Devices:pause(id, process)
  if self:is_supervised(id) then
    handle.pause(process)
  end
end

--- Ends the supervisor of a member, if it has one.
---@param id integer
---@param process any as from core.process_start
function Devices:stop(id, process)
  if self:is_supervised(id) then
    self.members[id].handle:stop(process)
  end
end

-- Returns the handle of a member, or ends the run as not applicable.
local function handle_of(self, id, device, method)
  local devices, need = self.members[id].handle, self.needs:device(device)
  local reason = devices and devices:report(device)
  if need or not devices then
    self.has_missed = not (need or self.members[id].has_setuid)
    not_applicable(("cluster:%s on %s needs %s"):format(method,
      self.driver.name, need or "a driver with faults = { disk = true }"))
  elseif reason then
    not_applicable(("cluster:%s: member %d has run %s"):format(method, id,
      reason))
  end
  return devices
end

--- Removes the files of the members and of their supervisors.
function Devices:remove_files()
  for _, member in ipairs(self.members) do
    file_tree.remove(member.dir)
    file_tree.remove(member.dir .. ".disk")
  end
end

--- Ends the run as not applicable if a member has escaped a fault.
function Devices:check()
  for id, member in ipairs(self.members) do
    for device in pairs(member.broken) do
      handle_of(self, id, device, device)
    end
  end
end

--- Ends the run as not applicable if a member has exited before it was first
--- ready, and its supervisor had denied it a system call.
---@param id integer
---@param last_words string
function Devices:check_exit(id, last_words)
  local supervisor = self.members[id].handle
  if supervisor and supervisor:report "denied"
    and not supervisor:report "flush" then
    error({ not_applicable = ("member %d has ended after it was denied %s,"
      .. " whose writes cannot be followed for faults of disks and clocks; its"
      .. " log ends with: %s"):format(id, supervisor:report "denied",
      last_words) }, 0)
  end
end

--- Returns whether a member's disk has had a fault since its start, or has
--- lost data.
---@param id integer
---@return boolean?
function Devices:has_had_fault(id)
  return self.members[id].is_faulted or self.members[id].is_lost
end

--- Returns whether a member has lost data, or a fault has failed one of its
--- writes or syncs. It may then exit, also much later.
---@param id integer
---@return boolean?
function Devices:excuses_exit(id)
  local supervisor = self.members[id].handle
  return self:is_lost(id)
    or supervisor and supervisor:report "error" == "injected"
end

-- Sets a fault of a device, and returns whether anything has changed. 'off' is
-- the value that ends the fault, which is allowed for every system.
local function order(self, id, name, value, off)
  local member, device = self.members[id], name == "wall" and "clock" or "disk"
  if value ~= off then
    handle_of(self, id, device, device)
    member.broken[device] = true
  elseif not member.handle then
    return false
  end
  local was = member.handle.faults[name] or off
  member.handle:order(name, value)
  return value ~= off or was ~= off
end

-- ---- disks -----------------------------------------------------------------

--- Ends the run as not applicable if a member cannot lose its power.
---@param id integer
function Devices:check_power(id)
  handle_of(self, id, "disk", "crash")
end

local function draw_of(self)
  return function(bound)
    return self.generator:number(bound)
  end
end

-- Returns a path of a member's file for people to read.
local function shown(self, id, path)
  local dir = self.members[id].handle.dir
  return printable.line(path:sub(#dir + 2))
end

--- Loses the unsynced writes of a member that is down.
---@param id integer
---@return integer bytes how many it has lost
function Devices:lose_power(id)
  local loss = handle_of(self, id, "disk", "crash"):lose_power(draw_of(self))
  for _, change in ipairs(loss.undone) do
    self.fault_log:count "undone_names"
    self.fault_log:note("sim.undone", id, { change = change.verb,
      file = shown(self, id, change.path), to = shown(self, id, change.to) })
  end
  for _, cut in ipairs(loss.cuts) do
    self.fault_log:count "cut_writes"
    self.fault_log:note("sim.cut_write", id, { file = shown(self, id, cut.path),
      byte = cut.at })
  end
  return loss.bytes
end

--- Returns whether a member's supervisor has ever seen it write to its files.
---@param id integer
---@return boolean
function Devices:has_followed(id)
  return self:is_supervised(id) and self.members[id].handle:has_followed()
end

local function note_disk(self, kind, counter, id, on)
  self.fault_log:note(kind, id, { on = on })
  if on then
    self.fault_log:count(counter)
  end
end

---@param id integer
---@param us integer how much longer each sync takes
function Devices:slow(id, us)
  if order(self, id, "slow", us, 0) then
    note_disk(self, "sim.disk_slow", "slow_disks", id, us > 0)
  end
end

--- Limits the free space of a disk.
---@param id integer
---@param bytes integer? nil: no limit
function Devices:fill(id, bytes)
  if order(self, id, "left", bytes or -1, -1) then
    self.members[id].is_faulted = true
    note_disk(self, "sim.disk_full", "disk_fulls", id, bytes ~= nil)
  end
end

--- Makes one sync fail.
---@param id integer
---@param part string
---@param nth integer which sync from now on; 0: none
function Devices:fail(id, part, nth)
  if part ~= "disk" then
    not_applicable(("cluster:%s works only with members of luaraft, not with"
      .. " %s"):format(part, self.driver.name))
  elseif order(self, id, "fail", nth, 0) then
    self.members[id].is_faulted = true
    self.fault_log:count "disk_failures"
    self.fault_log:note("sim.disk_failed", id)
  end
end

---@param id integer
---@param word "on"|"off" whether syncs make nothing durable
function Devices:lie(id, word)
  if order(self, id, "lie", word == "on" and 1 or 0, 0) then
    self.members[id].is_lost = true
    self.fault_log:note("sim.lie", id, { on = word == "on" })
  end
end

-- ---- faults that lose stored data ------------------------------------------

--- Returns whether a majority keeps its data if this member loses its own.
---@param id integer
---@return boolean
function Devices:may_lose(id)
  handle_of(self, id, "disk", "wipe (or rot)")
  local lost = 1
  for _, member in ipairs(self.members) do
    lost = lost + (member.is_lost and 1 or 0)
  end
  return not self.members[id].is_lost and lost * 2 < self.founders
end

---@param id integer
---@return boolean?
function Devices:is_lost(id)
  return self.members[id].is_lost
end

--- Notes that a member has lost data. It may refuse to run from now on.
---@param id integer
function Devices:lose(id)
  self.members[id].is_lost = true
end

---@param id integer a member that is down
function Devices:wipe(id)
  damage.wipe(self.members[id].dir)
  self.fault_log:count "wipes"
  self.fault_log:note("sim.wipe", id)
end

--- Damages a file of a member that is down.
---@param id integer
---@param options RotOptions?
---@return boolean is_done false: no such file has data
function Devices:rot(id, options)
  options = options or {}
  local path, at = damage.rot(self.members[id].handle.dir, draw_of(self),
    options)
  if path then
    self.fault_log:count "rots"
    self.fault_log:note("sim.rot", id, { file = shown(self, id, path),
      byte = at, truncated = options.truncate == true })
  end
  return path ~= nil
end

-- ---- clocks ----------------------------------------------------------------

--- Moves the wall clock of a member.
---@param id integer
---@param us integer
function Devices:jump(id, us)
  local devices = us ~= 0 and handle_of(self, id, "clock", "clock")
  if devices then
    order(self, id, "wall", (devices.faults.wall or 0) + us, 0)
    self.fault_log:count "jumps"
    self.fault_log:note("sim.clock", id, { back = us < 0, by = math.abs(us) })
  end
end

return external_devices
