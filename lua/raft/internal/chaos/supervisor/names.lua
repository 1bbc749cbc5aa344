-- SPDX-License-Identifier: MIT
--
-- names.lua - follows the system calls with which a supervised program changes
-- the names of files. The functions are like those of disk.lua. Unless the disk
-- is strict, only renames arrive here.
--
-- A change that the journal cannot undo commits it, since older changes must
-- not be undone without the newer ones.

local arguments = require "raft.internal.chaos.supervisor.arguments"
local supervisor = require("raft.core").supervisor

local has, HERE = arguments.has, arguments.AT_FDCWD

local names = {}

local O_CREAT, O_TRUNC = 64, 512
local RENAME_EXCHANGE, RENAME_WHITEOUT = 2, 4

-- Returns the supervisor's path for a name, or nil if it lies outside the
-- program's directory; and the file that has this name.
local function find(self, call, fd, address)
  local path = arguments.path(self, call, fd, address) or ""
  local parent, name = path:match "^(.*)/([^/]+)/*$"
  local directory = parent and supervisor.look(parent, true)
  if not directory or not directory.is_directory then
    return nil
  end
  local own = self.tree:path_of(directory)
  return own and own .. "/" .. name, supervisor.look(path)
end

-- ---- new names -------------------------------------------------------------

local function create(self, call, fd, address)
  local path, file = find(self, call, fd, address)
  if path and not file then
    self.journal:add { verb = "create", path = path }
  end
end

local function open(self, call, fd, address, flags)
  local path = arguments.path(self, call, fd, address)
  local file = path and supervisor.look(path, true)
  if not file and has(flags, O_CREAT) then
    create(self, call, fd, address)
  elseif file and has(flags, O_TRUNC) and file.size > 0
         and (self.cache:knows(file) or find(self, call, fd, address)) then
    self.journal:commit()
  end
end

function names.open(self, call)
  open(self, call, HERE, call[1], call[2])
end

function names.creat(self, call)
  open(self, call, HERE, call[1], O_CREAT + O_TRUNC)
end

function names.openat(self, call)
  open(self, call, call[1], call[2], call[3])
end

function names.openat2(self, call)
  open(self, call, call[1], call[2],
    arguments.words(self, call, call[3], 1)[1] or 0)
end

function names.mkdir(self, call)
  create(self, call, HERE, call[1])
end

function names.mkdirat(self, call)
  create(self, call, call[1], call[2])
end

function names.link(self, call)
  create(self, call, HERE, call[2])
end

names.symlink = names.link

function names.linkat(self, call)
  create(self, call, call[3], call[4])
end

function names.symlinkat(self, call)
  create(self, call, call[2], call[3])
end

-- ---- removals --------------------------------------------------------------

local function unlink(self, call, fd, address)
  local path, file = find(self, call, fd, address)
  if path and file and file.is_directory then
    self.journal:commit()
  elseif path and file then
    self.journal:add({ verb = "unlink", path = path, key = file.key }, path)
  end
end

function names.unlink(self, call)
  unlink(self, call, HERE, call[1])
end

names.rmdir = names.unlink

function names.unlinkat(self, call)
  unlink(self, call, call[1], call[2])
end

-- ---- renames ---------------------------------------------------------------

-- ext4 writes a file's data before a rename that replaces another file
-- (auto_da_alloc). A disk that is not strict does so for every rename.
local function flush(self, call, fd, address)
  local path = arguments.path(self, call, fd, address)
  local file = path and supervisor.look(path)
  if file and self.faults.lie == 0 then
    self.cache:flush(file)
  end
end

-- 'at' has the arguments of renameat2.
local function rename(self, call, at)
  local exchanges = has(at[5], RENAME_EXCHANGE)
  if not self.is_strict then
    flush(self, call, at[1], at[2])
    if exchanges then
      flush(self, call, at[3], at[4])
    end
    return
  end
  local from, file = find(self, call, at[1], at[2])
  local to, victim = find(self, call, at[3], at[4])
  if not file or not (from or to) then
    return
  elseif not (from and to) or exchanges or has(at[5], RENAME_WHITEOUT) then
    self.journal:commit()
  else
    self.journal:add({ verb = "rename", path = from, key = file.key, to = to },
      victim and to)
  end
end

function names.rename(self, call)
  rename(self, call, { HERE, call[1], HERE, call[2], 0 })
end

function names.renameat(self, call)
  rename(self, call, { call[1], call[2], call[3], call[4], 0 })
end

function names.renameat2(self, call)
  rename(self, call, call)
end

return names
