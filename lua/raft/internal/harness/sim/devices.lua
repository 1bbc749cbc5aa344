-- SPDX-License-Identifier: MIT
--
-- devices.lua - the methods of a Simulation that break disks, memory, machines
-- and clocks.

---@class Simulation
local Simulation = {}

--- Makes the 'nth' operation from now fail. 0 cancels the failure.
---@param id integer
---@param part string "disk" (writes and syncs) or "machine"
---@param nth integer? default: 1
function Simulation:fail(id, part, nth)
  return self.handle:fail(id, part, nth)
end

--- Makes 'count' allocations in a row fail, from the 'nth' on. An 'nth' of 0
--- cancels the failure.
---@param id integer
---@param nth integer
---@param count integer? default: 1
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

--- As the option 'full' of cluster:machine, while 'state' is "on".
---@param id integer
---@param state "on"|"off"|nil default: "off"
function Simulation:fill_memory(id, state)
  return self.handle:fill_memory(id, state)
end

--- As the option 'stalls' of cluster:machine, while 'state' is "on".
---@param id integer
---@param state "on"|"off"|nil default: "off"
function Simulation:stall(id, state)
  return self.handle:stall(id, state)
end

--- Makes each sync take 'us' microseconds longer.
---@param id integer
---@param us integer? default: 0
function Simulation:slow(id, us)
  return self.handle:slow(id, us)
end

--- Leaves only that many 'bytes' free on the disk. Without 'bytes', it removes
--- the limit.
---@param id integer
---@param bytes integer?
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

--- As the option 'lies' of cluster:disk, while 'state' is "on".
---@param id integer
---@param state string? default: "off"
function Simulation:lie(id, state)
  return self.handle:lie(id, state)
end

--- Moves the wall clock by 'us' microseconds, which may be negative.
---@param id integer
---@param us integer
function Simulation:jump(id, us)
  return self.handle:jump(id, us)
end

--- Makes the monotonic clock too fast by 'ppm' parts per million. A negative
--- number makes it slow, and 0 ends the drift.
---@param id integer
---@param ppm integer
function Simulation:drift(id, ppm)
  return self.handle:drift(id, ppm)
end

return Simulation
