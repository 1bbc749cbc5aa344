-- SPDX-License-Identifier: MIT
--
-- devices.lua - the methods of a Simulation that break disks, memory, machines
-- and clocks.

---@class Simulation
local Simulation = {}

--- Makes a member's Nth disk or machine operation from now on fail.
---@param id integer
---@param part string "disk" (writes and syncs) or "machine"
---@param nth integer? which operation fails. 0 cancels the failure; default: 1
function Simulation:fail(id, part, nth)
  return self.handle:fail(id, part, nth)
end

--- Makes the Nth memory allocation from now on fail.
---@param id integer
---@param nth integer which allocation fails. 0 cancels the failure.
---@param count integer? how many allocations fail in a row; default: 1
function Simulation:fail_memory(id, nth, count)
  return self.handle:fail_memory(id, nth, count)
end

--- Makes a member run out of memory when it converts its state in an upgrade.
---@param id integer
---@param which string "copy" fails only conversions that keep the old state in
--- memory, "any" fails all, and "off" fails none
function Simulation:short_memory(id, which)
  return self.handle:short_memory(id, which)
end

--- Holds up all requests to a member's machine, or lets them go on.
---@param id integer
---@param state "on"|"off"|nil whether the machine stalls; default: "off"
function Simulation:stall(id, state)
  return self.handle:stall(id, state)
end

--- Delays every sync of a disk.
---@param id integer
---@param us integer? how much longer each sync takes; default: 0
function Simulation:slow(id, us)
  return self.handle:slow(id, us)
end

--- Limits the free space of a disk.
---@param id integer
---@param bytes integer? the space that is left; default: no limit
function Simulation:fill(id, bytes)
  return self.handle:fill(id, bytes)
end

--- Replaces the disk of a stopped member by an empty one.
---@param id integer
function Simulation:wipe(id)
  return self.handle:wipe(id)
end

--- Damages one file of a stopped member, such as a log segment or a snapshot.
---@param id integer
---@param how string? "flip" flips a bit, "short" truncates the file, "gone"
--- deletes it; default: decided by the seed
---@param where { file: integer, place: integer }? selects the file and the
--- position of the damage in it
---@return boolean is_damaged whether a file that matters is now damaged.
--- Nothing is damaged while the disk has unsynced changes.
function Simulation:rot(id, how, where)
  return self.handle:rot(id, how, where)
end

--- Makes a disk acknowledge syncs without performing them, so that a crash
--- loses data.
---@param id integer
---@param state string? "on" or "off"; default: "off"
function Simulation:lie(id, state)
  return self.handle:lie(id, state)
end

--- Moves the wall clock of a member.
---@param id integer
---@param us integer how far. A negative number moves the clock backwards.
function Simulation:jump(id, us)
  return self.handle:jump(id, us)
end

--- Makes the monotonic clock of a member run too fast or too slow.
---@param id integer
---@param ppm integer parts per million. A positive number is too fast, and 0
--- ends the drift.
function Simulation:drift(id, ppm)
  return self.handle:drift(id, ppm)
end

return Simulation
