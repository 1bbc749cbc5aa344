-- SPDX-License-Identifier: MIT
--
-- arguments.lua - reads the arguments of a supervised program's system calls.
-- A function that may not read the program's memory tells the supervisor.

local supervisor = require("raft.core").supervisor

local arguments = {}

local EPERM = 1
arguments.AT_FDCWD = -100

--- Returns an int. The upper half of its register is arbitrary.
---@param argument integer
---@return integer
function arguments.int(argument)
  return (argument + 0x80000000) % 0x100000000 - 0x80000000
end

---@param flags integer
---@param bit integer a power of two
---@return boolean
function arguments.has(flags, bit)
  return flags % (2 * bit) >= bit
end

local function checked(self, result, reason)
  if reason == EPERM then
    self:give_up("disk", self.HIDDEN)
  end
  return result
end

--- Returns the 64-bit integers at an address, or an empty list.
---@param self Supervisor
---@param call SupervisedCall
---@param address integer
---@param count integer
---@return integer[]
function arguments.words(self, call, address, count)
  return checked(self, supervisor.read_words(call.thread, address, count)) or {}
end

--- Returns a path by which the supervisor reaches what a call names.
---@param self Supervisor
---@param call SupervisedCall
---@param fd integer the directory at which a relative path begins
---@param address integer of the path
---@return string?
function arguments.path(self, call, fd, address)
  local path = checked(self, supervisor.read_text(call.thread, address))
  if not path then
    return nil
  end
  local own, start = ("/proc/%d/"):format(call.thread), "cwd"
  if path:sub(1, 1) == "/" then
    start = "root"
  elseif arguments.int(fd) ~= arguments.AT_FDCWD then
    start = ("fd/%d"):format(arguments.int(fd))
  end
  return own .. start .. "/" .. path:gsub("^/proc/self/", own)
end

return arguments
