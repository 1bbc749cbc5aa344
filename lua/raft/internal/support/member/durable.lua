-- SPDX-License-Identifier: MIT
--
-- durable.lua - changes of files that survive a power cut.

local core = require "raft.core"

local durable = {}

--- Replaces a file. A failure or crash leaves either the old or the new text.
---@param path string
---@param text string
---@return true?
---@return string? message
---@return string? code
function durable.replace(path, text)
  local new = path .. ".new"
  os.remove(new) -- an interrupted call may have left it
  local is_stored, message, code = core.file_store(new, text, false)
  if not is_stored then
    return nil, message, code
  end
  local is_renamed, why = core.file_replace(new, path)
  if not is_renamed then
    os.remove(new)
    return nil, why, "io"
  end
  return true
end

--- Syncs the directory that contains a path. Renaming a file to itself changes
--- nothing (POSIX).
---@param path string
---@return true?
---@return string? message
---@return string? code
function durable.sync_name(path)
  return core.file_replace(path, path)
end

--- Makes a private directory, and any parents that it lacks.
---@param path string
---@param is_public boolean? it gets the usual mode, as the parents do
---@return true?
---@return string? message
---@return string? code
function durable.directory(path, is_public)
  path = path:gsub("(.)/+$", "%1")
  if core.file_look(path) then
    return true
  end
  local parent = path:match "^(.+)/"
  local ok, message, code = true, nil, nil ---@type true?, string?, string?
  if parent then
    ok, message, code = durable.directory(parent, true)
  end
  if ok then
    ok, message, code = core.file_directory(path, not is_public)
  end
  if not ok then
    return nil, message, code
  end
  return durable.sync_name(path)
end

return durable
