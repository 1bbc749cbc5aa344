-- SPDX-License-Identifier: MIT
--
-- missing_dir.lua - reports a data directory that does not exist.
--
-- For a missing directory, some luaraft functions return the code "not_found",
-- and others "not_initialised". The codes cannot be unified, because programs
-- depend on them. Instead all these functions return the same message, and set
-- the field 'missing_dir' in the error's detail.

local core = require "raft.core"

local missing_dir = {}

local CODES = { not_found = true, not_initialised = true }
local REASON = ": expected a directory made by init, got none"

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
    return nil, dir .. REASON, code, { missing_dir = dir }
  end
  return nil, message --[[@as string]], code, detail
end

return missing_dir
