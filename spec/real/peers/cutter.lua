-- SPDX-License-Identifier: MIT
--
-- cutter.lua - runs inside the supervisor (chaos/supervisor), and cuts the
-- power before a chosen system call.
--
-- It counts the calls that change the disk. It names each by its verb and its
-- file, as in "rename /data/peers.d/offers.new".

local arguments = require "raft.internal.chaos.supervisor.arguments"
local disk = require "raft.internal.chaos.supervisor.disk"
local names = require "raft.internal.chaos.supervisor.names"
local supervisor = require("raft.core").supervisor
local whole_file = require "spec.support.whole_file"

local cutter = {}

local O_CREAT = 64
local FOREVER_US = 3600 * 1000 * 1000

local VERBS = {
  write = "write", writev = "write", pwrite64 = "write", pwritev = "write",
  pwritev2 = "write", fallocate = "resize", ftruncate = "resize",
  fsync = "sync", fdatasync = "sync",
  open = "create", openat = "create", mkdir = "mkdir", mkdirat = "mkdir",
  rename = "rename", renameat = "rename", renameat2 = "rename",
  unlink = "remove", unlinkat = "remove", rmdir = "remove",
}

local function file_of_descriptor(self, call)
  return self.tree:has_file(call) and call.file.name or nil
end

-- Returns nil if the call is going to change no name.
local function file_of_path(self, call)
  local verb, fd, at = VERBS[call.name], arguments.AT_FDCWD, 1
  if call.name:find "at2?$" then
    fd, at = call[1], 2
  end
  if verb == "create" and not arguments.has(call[at + 1], O_CREAT) then
    return nil
  end
  local path = arguments.path(self, call, fd, call[at])
  local file = path and supervisor.look(path)
  if not path or (file ~= nil) == (verb == "create" or verb == "mkdir")
     or call.name == "unlink" and file.is_directory then
    return nil
  end
  local parent, name = path:match "^(.*)/([^/]+)/*$"
  local directory = supervisor.look(parent, true)
  local own = directory and self.tree:path_of(directory)
  return own and own .. "/" .. name
end

--- Arms the supervisor of this process.
-- @param report the file that gets the name of the call, and a newline
-- @param from a pattern: the count begins at the first call that matches it
-- @param count 1 cuts before that call, 2 before the next one, and so on
function cutter.arm(report, from, count)
  local seen = 0
  local function wrap(handler, file_of)
    return function (self, call)
      local file = file_of(self, call)
      local name = file and VERBS[call.name] .. " "
        .. file:sub(#self.tree.dir + 1)
      if name and (seen > 0 or name:find(from)) then
        seen = seen + 1
      end
      if seen < count then
        return handler(self, call)
      end
      self.faults.off = 1 -- no call of any thread gets an answer any more
      whole_file.write(report, name .. "\n")
      return self:later(call, FOREVER_US, handler)
    end
  end
  for call in pairs(VERBS) do
    if disk[call] then
      disk[call] = wrap(disk[call], file_of_descriptor)
    else
      names[call] = wrap(names[call], file_of_path)
    end
  end
end

return cutter
