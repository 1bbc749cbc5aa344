-- SPDX-License-Identifier: MIT
--
-- log_pipe.lua - a pipe between a process and its log.
--
-- If the output is a plain file, "echo … > /dev/stderr" opens that file again
-- and truncates it. The pipe's reader is outside the process's group, so a
-- fault loses no output.

local core = require "raft.core"
local shell = require "raft.internal.support.shell"

---@class LogPipe
---@field path string of the named pipe
---@field reader any as from core.process_start
local LogPipe = {}
LogPipe.__index = LogPipe

local log_pipe = {}

local DRAIN_US = 1000 * 1000 -- a daemon may keep the pipe open

--- Makes a named pipe, and appends what one writer sends through it to a file.
---@param log string the file
---@return LogPipe? pipe nil: the file system has no named pipes
function log_pipe.open(log)
  local path = log .. ".pipe"
  if not shell.finish("mkfifo -- %s", path) then
    return nil
  end
  local reader, message = core.process_start { "cat", "--", path, log = log }
  return setmetatable({ path = path, reader = reader or error(message, 0) },
    LogPipe)
end

--- Waits until the log is complete. The writer must have ended.
function LogPipe:close()
  self.reader:ended(DRAIN_US)
  self.reader:close()
  os.remove(self.path)
end

return log_pipe
