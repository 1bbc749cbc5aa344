-- SPDX-License-Identifier: MIT
--
-- missing_dir.lua - reports a data directory that does not exist.
--
-- Some functions return the code "not_found" for this mistake, and others
-- "not_initialised". Programs depend on these codes, so the functions share a
-- message and the field 'missing_dir' of the error's detail instead.

local core = require "raft.core"

local missing_dir = {}

local CODES = { not_found = true, not_initialised = true }

--- Returns the results for a failed attempt to open a data directory. If the
-- directory does not exist, the message and the detail say so; other failures
-- are returned as they are.
---@param dir string
---@param message string?
---@param code string?
---@param detail table?
---@return nil
---@return string message
---@return string? code
---@return table? detail
function missing_dir.failure(dir, message, code, detail)
  if CODES[code] and not core.file_look(dir) then
    return nil, dir .. ": expected a directory made by init, got none", code,
      { missing_dir = dir }
  end
  return nil, message --[[@as string]], code, detail
end

return missing_dir
