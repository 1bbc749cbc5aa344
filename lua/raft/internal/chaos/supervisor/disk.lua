-- SPDX-License-Identifier: MIT
--
-- disk.lua - answers the system calls with which a supervised program changes
-- files: injects the faults, and tells the cache what happens.
--
-- A function of 'disk' has the name of a system call. It returns nothing to let
-- the kernel execute the call, or the call's result (see main.lua).

local arguments = require "raft.internal.chaos.supervisor.arguments"
local input = require "raft.internal.support.input"
local supervisor = require("raft.core").supervisor

local has, int, read_words = arguments.has, arguments.int, arguments.words

local disk = {}

local EIO, ENOSPC, ENOSYS = 5, 28, 38
local RWF_DSYNC, RWF_SYNC, RWF_APPEND, RWF_NOAPPEND = 2, 4, 16, 32
local RWF_UNKNOWN = 64 -- and all higher flags
local FALLOC_KEEP_SIZE, FALLOC_PUNCH_HOLE, FALLOC_COLLAPSE_RANGE = 1, 2, 8
-- A sync that has work to do takes as long on a strict disk as on a hard disk.
-- Otherwise a crash would hardly ever come between a write and its sync.
local STRICT_SYNC_US = 10 * 1000

local function is_followed(self, call)
  return self.cache:knows(call.file) or self.tree:has_file(call)
end

-- ---- faults ----------------------------------------------------------------

local function inject(self, errno)
  self:report("error", "injected")
  return -errno
end

-- Calls 'act' when a sync has taken its time, unless the sync fails.
local function after_sync(self, call, act)
  local faults = self.faults
  local function finish()
    if faults.fail > 0 then
      faults.fail = faults.fail - 1
      if faults.fail == 0 then
        return inject(self, EIO)
      end
    end
    return act(faults.lie == 0)
  end
  local us = faults.slow
  if self.is_strict and (self.journal.count > 0 or not call.file
                         or self.cache:is_dirty(call.file)) then
    us = us + STRICT_SYNC_US
  end
  if us > 0 then
    return self:later(call, us, finish)
  end
  return finish()
end

-- Takes the space by which a file grows, and returns whether there is enough.
local function take_space(self, file, ends)
  local faults, growth = self.faults, math.max(ends - file.size, 0)
  if faults.left >= growth then
    faults.left = faults.left - growth
    return true
  end
  return faults.left < 0
end

-- ---- writes ----------------------------------------------------------------

-- Without an offset, the call writes at the descriptor's position. Other
-- threads may move that on, so such a write has no known end.
local function follow_write(self, call, length, offset, flags)
  local file = call.file
  if not file.is_writable or not is_followed(self, call) then
    return nil
  end
  self:report("write", "seen")
  local appends = has(flags, RWF_APPEND)
    or file.appends and not has(flags, RWF_NOAPPEND)
  local from = appends and file.size or offset or file.position
  local to = offset and not appends and offset + length or math.huge
  if length > 0 and not take_space(self, file, from + length) then
    return inject(self, ENOSPC)
  elseif flags >= RWF_UNKNOWN then -- it may write anywhere, and durably
    self.cache:write(call, 0, math.huge, true)
  elseif file.syncs or has(flags, RWF_DSYNC) or has(flags, RWF_SYNC) then
    return after_sync(self, call, function(is_honest)
      self.cache:write(call, from, to, is_honest)
    end)
  else
    self.cache:write(call, from, to, file.is_direct and self.faults.lie == 0)
  end
end

local function write(self, call, length, offset, flags)
  if length > 0 then
    return follow_write(self, call, length, offset, flags or 0)
  end
end

local function vector_length(self, call)
  local words, length = read_words(self, call, call[2], 2 * int(call[3])), 0
  for i = 2, #words, 2 do
    length = length + words[i]
  end
  return length
end

function disk.write(self, call)
  return write(self, call, call[3])
end

function disk.writev(self, call)
  return write(self, call, vector_length(self, call))
end

function disk.pwrite64(self, call)
  return write(self, call, call[3], call[4])
end

function disk.pwritev(self, call)
  return write(self, call, vector_length(self, call), call[4])
end

function disk.pwritev2(self, call)
  return write(self, call, vector_length(self, call),
    call[4] ~= -1 and call[4] or nil, int(call[6]))
end

-- Programs ask to copy far more than the source has left. A pipe has no size.
-- 'address' is that of the call's own position in the source, or 0.
local function copy(self, call, fd, address, asked)
  local source = supervisor.look_open(call.thread, int(fd))
  local left = 2 ^ 16
  if source and address ~= 0 then
    left = source.size - (read_words(self, call, address, 1)[1] or 0)
  elseif source then
    left = source.size - source.position
  end
  if asked >= 0 then
    left = math.min(asked, left)
  end
  -- Even if nothing is left: the source may grow, or lie in /proc.
  return follow_write(self, call, math.max(left, 0), nil, 0)
end

function disk.sendfile(self, call)
  return copy(self, call, call[2], call[3], call[4])
end

function disk.copy_file_range(self, call)
  if call[4] ~= 0 then -- the call has its own position
    call.file.position = read_words(self, call, call[4], 1)[1] or 0
  end
  return copy(self, call, call[1], call[2], call[5])
end

disk.splice = disk.copy_file_range

function disk.mmap(self, call)
  -- mprotect can make any mapping of a writable descriptor writable.
  if call.file.is_writable and is_followed(self, call) then
    self:report("write", "seen")
    self.cache:map(call)
  end
end

-- ---- syncs -----------------------------------------------------------------

-- The image takes the place of the real disk, so the kernel need not sync.
function disk.fsync(self, call)
  local file = call.file
  if is_followed(self, call) then
    return after_sync(self, call, function(is_honest)
      file = supervisor.look(file.path, true) -- time may have passed
      if not is_honest then
        return 0
      elseif file and file.key ~= call.file.key then
        self.cache:flush(call.file)
      elseif file and file.is_regular then
        self.cache:sync(file, call.thread)
      end
      self.journal:commit()
      return 0
    end)
  end
end

disk.fdatasync = disk.fsync

-- The kernel does not get this call or the next, since it would write the data
-- of all other programs too.
function disk.syncfs(self, call)
  return after_sync(self, call, function(is_honest)
    if is_honest then
      self.cache:flush_all()
    end
    return 0
  end)
end

-- sync() cannot fail.
function disk.sync(self, call)
  return self:later(call, self.faults.slow, function()
    if self.faults.lie == 0 then
      self.cache:flush_all()
    end
    return 0
  end)
end

local function with_inode(path, inode)
  local file = supervisor.look(path)
  return file and file.key:match "^%d+" == inode and file
end

-- Returns the followed files that a thread has mapped between two addresses.
-- Returns nil if one of them cannot be found by its name.
local function mapped_files(self, thread, from, to)
  local text, files = input.read(("/proc/%d/maps"):format(thread)), {}
  for first, last, inode, name in (text or ""):gmatch
      "(%x+)%-(%x+) ...s %x+ %S+ (%d+) +([^\n]*)" do
    if tonumber("0x" .. first) < to and tonumber("0x" .. last) > from then
      local file = with_inode(name, inode)
        or with_inode(("/proc/%d/root%s"):format(thread, name), inode)
      if not file then
        return nil
      end
      files[#files + 1] = self.cache:knows(file) and file or nil
    end
  end
  return text and files
end

function disk.msync(self, call)
  local files = mapped_files(self, call.thread, call[1], call[1] + call[2])
  if not files then
    return disk.syncfs(self, call)
  elseif files[1] then
    return after_sync(self, call, function(is_honest)
      for _, file in ipairs(is_honest and files or {}) do
        self.cache:sync(file, call.thread)
      end
    end)
  end
end

-- ---- sizes -----------------------------------------------------------------

local function reshape(self, call, from, size)
  if call.file.is_writable and is_followed(self, call) then
    self.cache:reshape(call, math.min(from, call.file.size), size)
  end
end

function disk.ftruncate(self, call)
  reshape(self, call, call[2], call[2])
end

function disk.fallocate(self, call)
  local frees = has(call[2], FALLOC_PUNCH_HOLE)
    or has(call[2], FALLOC_COLLAPSE_RANGE)
  if not frees and is_followed(self, call)
     and not take_space(self, call.file, call[3] + call[4]) then
    return inject(self, ENOSPC)
  end
  local sizes = { [0] = math.max(call.file.size, call[3] + call[4]),
    [FALLOC_KEEP_SIZE] = call.file.size }
  reshape(self, call, call[3], sizes[int(call[2])])
end

-- FICLONE and FICLONERANGE
function disk.ioctl(self, call)
  reshape(self, call, 0)
end

function disk.truncate(self, call)
  local path = arguments.path(self, call, arguments.AT_FDCWD, call[1])
  call.file = path and supervisor.look(path, true)
  if call.file and self.cache:finds(call.file) then
    -- The kernel may deny this call, so it must not cut the copy.
    self.cache:reshape(call, math.min(call[2], call.file.size),
      call[2] >= call.file.size and call[2] or nil)
  end
end

-- ---- calls that cannot be followed -----------------------------------------

-- Writes and syncs through these interfaces pass no filter. Most programs fall
-- back to ordinary calls if the kernel seems to lack them.
function disk.io_setup(self, call)
  self:report("denied", call.name)
  return -ENOSYS
end

disk.io_uring_setup = disk.io_setup

function disk.hidden(self, _)
  self:give_up("disk", self.HIDDEN)
end

function disk.foreign(self, _)
  self:give_up("disk", "a program for another architecture")
  self:give_up("clock", "a program for another architecture")
end

return disk
