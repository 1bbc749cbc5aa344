-- SPDX-License-Identifier: MIT
--
-- devices.lua - the methods of a scenario's cluster that break clocks, disks
-- and machines, such as cluster:disk(1, { slow = "100ms" }).
--
-- To ensure that a quorum can always recover, only a minority of disks is wiped
-- or damaged in a run. A member's disk may be wiped or damaged only after all
-- other members have connected to that member, because only then can they
-- detect its data loss.

local arguments = require "raft.internal.harness.scenario.arguments"
local faults = require "raft.internal.harness.backend.faults"
local messages = require "raft.internal.support.messages"
local options = require "raft.internal.support.options"
local quantity = require "raft.internal.support.quantity"
local switches = require "raft.internal.harness.scenario.cluster.switches"
local user_line = require "raft.internal.support.user_code.user_line"

---@class Cluster
local Cluster = {}

local check_id = arguments.check_id

-- ---- clocks ----------------------------------------------------------------

-- Converts "2s" or "-2s" to microseconds.
local function read_offset(where, name, value)
  local sign, text = 1, value
  if type(value) == "string" and value:sub(1, 1) == "-" then
    sign, text = -1, value:sub(2)
  end
  local us = quantity.duration(text)
  if not us then
    user_line.raise(("%s: option %s: %s"):format(where, name, select(2,
      messages.expected('a duration such as "2s" or "-500ms"', value))))
  end
  return sign * us
end

-- Converts "-3%" to parts per million.
local function read_drift(where, value)
  local least, most = -50, 100
  local text = type(value) == "string" and value:match("^(%-?%d+%.?%d*) ?%%$")
  local ppm = text and math.floor(tonumber(text) * 10000 + 0.5)
  if not ppm or ppm < least * 10000 or ppm > most * 10000 then
    user_line.raise(("%s: option drift: %s"):format(where, select(2,
      messages.expected(('a share from "%d%%" to "%d%%"'):format(least, most),
        value))))
  end
  return ppm
end

---@class ClockFaults
---@field jump string? moves the wall clock once, by a time such as "2s" or
--- "-2s"
---@field skew string? sets how far the wall clock is from the true time
---@field drift string|false? changes the rate of the monotonic clock, which
--- drives election timeouts, from "-50%" (half the speed) to "100%" (twice the
--- speed). `false` removes the drift.

--- Injects clock faults into a member.
---@param id integer
---@param opts ClockFaults
function Cluster:clock(id, opts)
  local where = "cluster:clock"
  opts = switches.apply(self, "clock", id, opts, { "jump", "skew", "drift" })
  if opts.skew ~= nil then
    local skew = read_offset(where, "skew", opts.skew)
    self.handle:jump(id, skew - (self.skews[id] or 0))
    self.skews[id] = skew
  end
  if opts.drift ~= nil then
    self.has_rare_fault[id] = true
    self.handle:drift(id,
      opts.drift and read_drift(where, opts.drift) or 0)
  end
  if opts.jump ~= nil then
    local jump = read_offset(where, "jump", opts.jump)
    self.handle:jump(id, jump)
    self.skews[id] = (self.skews[id] or 0) + jump
  end
end

-- ---- disks, machines -------------------------------------------------------

local function read_nth(where, name, value)
  if value == true then
    return 1
  elseif type(value) ~= "number" or value % 1 ~= 0 or value < 1
         or value > 2 ^ 30 then
    user_line.raise(("%s: option %s: %s"):format(where, name, select(2,
      messages.expected("which request fails, an integer from 1",
        value))))
  end
  return value
end

---@class DiskFaults
---@field slow string|boolean? how much longer each sync takes. `true` means
--- "100ms", and `false` ends the delay.
---@field full string|boolean? the space that is left, such as "4KiB". `true`
--- refuses every write, and `false` removes the limit. With a size, the log
--- goes on while its file has room.
---@field fail integer|boolean? the Nth write or sync from now fails, and the
--- member stops until cluster:start. `true` means 1, and `false` cancels the
--- failure.
---@field lies boolean? the disk acknowledges syncs without performing them, so
--- a crash [loses data](docs/reference/simulation.md#lying-disks)

--- Makes the disk of a member slow, full or faulty.
---@param id integer
---@param opts DiskFaults
function Cluster:disk(id, opts)
  local where = "cluster:disk"
  opts = switches.apply(self, "disk", id, opts,
    { "slow", "full", "fail", "lies" })
  if opts.slow ~= nil then
    local slow = opts.slow == true and "100ms" or opts.slow
    self.handle:slow(id, slow and arguments.read_duration(where, "slow",
      slow) or 0)
  end
  if opts.full ~= nil then
    local bytes, message
    if opts.full then
      bytes, message = quantity.size(opts.full == true and 0 or opts.full)
      if not bytes then
        user_line.raise(("%s: option full: %s"):format(where, message))
      end
    end
    self.handle:fill(id, bytes)
  end
  if opts.fail ~= nil then
    self.handle:fail(id, "disk",
      opts.fail and read_nth(where, "fail", opts.fail) or 0)
    self.may_fail.disk[id] = opts.fail ~= false
  end
  if opts.lies ~= nil then
    self.has_rare_fault[id] = true
    self.handle:lie(id, opts.lies and "on" or "off")
  end
end

---@class MachineFaults
---@field fail integer|true? the Nth call into the machine from now runs out of
--- memory, and the member stops until cluster:start. `true` means 1.
---@field stalls boolean? true: no call into the machine returns, until `stalls
--- = false` or cluster:heal_all
---@field full boolean? true: the member takes its memory for nearly full. While
--- it leads, commands that add to the state get the code `full`. The simulator
--- never measures memory, because a seed would then not repeat.

--- Makes the machine of a member fail, stall or be full. Only the simulator can
--- do that.
---@param id integer
---@param opts MachineFaults
function Cluster:machine(id, opts)
  local where = "cluster:machine"
  opts = switches.apply(self, "machine", id, opts, { "fail" })
  if opts.fail ~= nil then
    self.handle:fail(id, "machine", read_nth(where, "fail", opts.fail))
    self.may_fail.machine[id] = true
  end
end

-- ---- faults that lose stored data ------------------------------------------

local OBSTACLES = {
  quorum = "a quorum might not recover",
  lost = "the disk of this member has already lost data, or lied",
  changed = "a quorum might not recover, because the members have changed",
  unmet = "member %d might not notice the loss, because it is not known to"
    .. " have stored the id of this member's directory",
}

-- Returns why a member may not lose its data, or nil if it may.
local function obstacle_of(self, id)
  local may_lose, obstacle, stranger = self.handle:may_lose(id)
  if not may_lose then
    return OBSTACLES[obstacle or "quorum"]:format(stranger)
  end
end

--- Causes a crash, and empties the disk.
---@param id integer
---@return true? is_done nil: the member may not lose its data
---@return string? message
function Cluster:wipe(id)
  check_id(self, "cluster:wipe", id)
  local obstacle = obstacle_of(self, id)
  if obstacle then
    return nil, obstacle
  end
  self.handle:crash(id)
  self.handle:lose(id)
  self.handle:wipe(id)
  return true
end

--- Causes a crash, and replaces the directory by an older copy. It needs
--- `sim_options = { set_back = 1 }`.
---@param id integer
---@return true? is_done nil: the member may not lose its data
---@return string? message
function Cluster:set_back(id)
  check_id(self, "cluster:set_back", id)
  local obstacle = obstacle_of(self, id)
  if obstacle then
    return nil, obstacle
  elseif (self.initial.set_back or 0) == 0 then
    user_line.raise("cluster:set_back: expected sim_options = { set_back = 1 },"
      .. " which keeps copies of the directories")
  end
  self.handle:crash(id)
  self.handle:lose(id)
  self.handle:set_back(id, 0)
  return true
end

--- Puts the original directory back, once the member has stopped with
--- rolled_back. Returns whether it did. The simulator keeps no original, so it
--- returns false.
---@param id integer
---@return boolean is_done
function Cluster:undo_set_back(id)
  check_id(self, "cluster:undo_set_back", id)
  return self.handle:undo_set_back(id)
end

local ROT = { files = { "string" }, truncate = { "boolean" } }

-- Returns the options of cluster:rot, or nil if there are none.
local function read_aim(self, opts)
  local aim = options.check("cluster:rot", opts, ROT)
  if not (aim.files or aim.truncate) then
    return nil
  end
  local lack = self.handle:lacks(faults.row "aimed_rot", aim)
  if lack then
    self:not_applicable(lack.text)
  end
  return aim
end

--- Causes a crash, and damages an old segment of the log. With a driver, it
--- changes a byte of a file, and only then takes options.
---@param id integer
---@param opts RotOptions?
---@return true? is_done nil: the member may not lose its data, or no segment is
--- old enough
---@return string? message
function Cluster:rot(id, opts)
  check_id(self, "cluster:rot", id)
  local aim = read_aim(self, opts)
  local obstacle = obstacle_of(self, id)
  if obstacle then
    return nil, obstacle
  end
  self.handle:crash(id)
  if not self.handle:rot(id, aim) then
    self.handle.journal:note("crash", id) -- what a replay must repeat
    if aim then
      return nil, "no such file has data"
    end
    return nil, "the log has no segment that is old enough"
  end
  self.handle:lose(id)
  return true
end

return Cluster
